#include "client/backup/etcd/etcd_users.h"

#include "client/backup/etcd/storage.pb.h"
#include "config/cluster.h"
#include "kvstore/operation/operation.h"

namespace loyal::backup {
namespace {

constexpr std::size_t users_bytes_max = 8U << 20U, permission_overhead_bytes = 128;

class UserReader {
 public:
    explicit UserReader(const BoltFile& file) : file_(file) {}

    Result<EtcdUsers> read() {
        TRY(file_.scan("auth", [this](ByteView key, ByteView value) {
            found_.is_enabled = found_.is_enabled || (text_of(key) == "authEnabled" && text_of(value) == "\1");
            return Result<void>();
        }));
        TRY(file_.scan("authRoles", [this](ByteView name, ByteView value) { return add_role(name, value); }));
        TRY(file_.scan("authUsers", [this](ByteView /*name*/, ByteView value) { return add_user(value); }));
        return std::move(found_);
    }

 private:
    // Returns false once the memory for users and roles is used up.
    bool spend(std::size_t bytes) {
        bytes_ += bytes + permission_overhead_bytes;
        found_.is_complete = bytes_ <= users_bytes_max;
        return found_.is_complete;
    }

    Result<void> add_role(ByteView name, ByteView value) {
        if (spend(name.size() + value.size()) && !roles_[string_of(name)].ParseFromString(string_of(value))) {
            return file_.damaged("a role is malformed");
        }
        return {};
    }

    Result<void> add_user(ByteView value) {
        stored::User stored;
        if (spend(value.size()) && !stored.ParseFromString(string_of(value))) {
            return file_.damaged("a user is malformed");
        }
        EtcdUser user{stored.name(), {}, {}};
        for (const std::string& role : stored.roles()) {
            if (role == "root") {
                user.grants[""] = config::right_read | config::right_write | config::right_admin;
            } else if (const auto found = roles_.find(role); found != roles_.end()) {
                add_permissions(user, found->second);
            }
        }
        if (found_.is_complete) {
            found_.users.push_back(std::move(user));
        }
        return {};
    }

    void add_permissions(EtcdUser& user, const stored::Role& role) {
        const Bytes zero{0};  // As the end of a range, it means no end. As its start, it is the lowest key.
        for (const stored::Role::Permission& permission : role.permissions()) {
            if (!spend(permission.ByteSizeLong())) {
                return;
            }
            const Bytes key = bytes_of(permission.key()), end = bytes_of(permission.range_end());
            const std::uint8_t rights = permission.type() == 0   ? config::right_read
                                        : permission.type() == 1 ? config::right_write
                                                                 : config::right_read | config::right_write;
            if (end == zero && (key.empty() || key == zero)) {
                user.grants[""] |= rights;
            } else if (!end.empty() && (end == zero ? Bytes() : end) == kvstore::end_of_prefix(key)) {
                user.grants[permission.key()] |= rights;
            } else {
                user.other_ranges.emplace(key, end);
            }
        }
    }

    const BoltFile& file_;
    std::map<std::string, stored::Role> roles_;
    EtcdUsers found_;
    std::size_t bytes_ = 0;
};

}  // namespace

Result<EtcdUsers> read_etcd_users(const BoltFile& file) {
    return UserReader(file).read();
}

}  // namespace loyal::backup
