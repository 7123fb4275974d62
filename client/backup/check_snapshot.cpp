#include "client/backup/check_snapshot.h"

#include <string>

namespace loyal::backup {

Result<void> check_snapshot(const consensus::MessageVerifier& verifier, const kvstore::SnapshotProof& proof,
                            std::size_t words_min) {
    if (proof.words.size() < words_min) {
        return fail(Errc::unauthentic, std::to_string(proof.words.size()) + " replicas have signed this state, but " +
                                           std::to_string(words_min) + " are needed");
    }
    for (const kvstore::SnapshotProof::Word& word : proof.words) {
        if (!verifier.signature_ok(word.replica, consensus::SignDomain::state_root,
                                   kvstore::root_content(proof.state(), word.replica), word.signature)) {
            return fail(Errc::unauthentic, "the signature of replica " +
                                               std::to_string(verifier.membership().id_of(word.replica)) +
                                               " is not valid for this state");
        }
    }
    return {};
}

}  // namespace loyal::backup
