// Stores a keyring in a file, and shares it by sealing it to another client's public key. A keyring file is text:
//
//   loyal-keyring 1
//   cluster: <hex of a cluster ID>      one line per cluster; the keyring's own cluster is the last
//   prefix: <base64>                    one line per prefix, in ascending order
//   key: <base64 of 32 bytes>           one line per key, oldest first
//   active: <hex of a key's ID>
//   checksum: <hex of H("keyring", all lines above)>
//
// The checksum detects corruption and manual edits, not an attacker who can write to the file. A sealed keyring has
// two lines: "loyal-sealed-keyring 1", and the base64 of a sealed box that holds the text above.
//
// The IDs of retired keys are in a second file, NAME.retired, with one line "retired: <hex of a key's ID>" each, in
// ascending order. Only seal_keyring_with_retired() puts these lines into the text, before "active".
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "crypto/identity.h"
#include "crypto/keyring.h"

namespace loyal::crypto {

// A keyring within its limits fits in this size, even when it is sealed.
inline constexpr std::size_t keyring_file_bytes_max = 832U << 10U;

// Parses the text of a keyring file. It accepts exactly one text per keyring, and otherwise returns Errc::corrupted.
[[nodiscard]] Result<Keyring> parse_keyring(std::string_view text);
// Returns 32 hexadecimal digits that identify the keyring's content, except for the retired IDs, and reveal none of its
// keys.
[[nodiscard]] std::string keyring_fingerprint(const Keyring& keyring);
// Like keyring_fingerprint(), but covers the retired IDs too. The two are equal if no key is retired.
[[nodiscard]] std::string keyring_fingerprint_with_retired(const Keyring& keyring);

// Reads a keyring file. Its permissions are checked like those of a key file (Secrecy::owner_only in base/files.h).
// NAME.retired may be missing. If it lists a key that the keyring file holds, that key only decrypts.
[[nodiscard]] Result<Keyring> read_keyring_file(const std::filesystem::path& path);
// Returns all IDs in the NAME.retired of the keyring file `path`, in ascending order. Neither file has to exist. The
// keyring file holds one of these keys if it was replaced with an older copy.
[[nodiscard]] Result<std::vector<EncryptionKeyId>> read_retired_ids(const std::filesystem::path& path);
// Creates a keyring file with mode 0600, atomically, and adds the keyring's retired IDs to NAME.retired. Returns
// Errc::conflict if the keyring file exists, or if NAME.retired lists one of the keys.
[[nodiscard]] Result<void> write_keyring_file(const std::filesystem::path& path, const Keyring& keyring);
// Reads a keyring file, applies `change`, atomically replaces the file and returns the new keyring. Concurrent updates
// wait for each other, so that none loses a key that another one added. The file keeps its owner if the process may set
// it, and its group, ACL and mode if the process may set the group. No ID is ever removed from NAME.retired.
[[nodiscard]] Result<Keyring> update_keyring_file(const std::filesystem::path& path,
                                                  const std::function<Result<void>(Keyring&)>& change);

// Returns the text of a sealed keyring that only `recipient` can open, with keyring_fingerprint().
[[nodiscard]] Result<std::string> seal_keyring(const Keyring& keyring, const PublicKey& recipient);
// Like seal_keyring(), but includes the IDs of the retired keys. Opening the result requires
// keyring_fingerprint_with_retired().
[[nodiscard]] Result<std::string> seal_keyring_with_retired(const Keyring& keyring, const PublicKey& recipient);
// Opens a sealed keyring. Anyone can seal a keyring of their own to a public key, so the caller must supply the
// fingerprint that the sender reported. Returns Errc::unauthentic if the key or the fingerprint does not match.
[[nodiscard]] Result<Keyring> open_sealed_keyring(std::string_view text, const Identity& recipient,
                                                  std::string_view fingerprint);

}  // namespace loyal::crypto
