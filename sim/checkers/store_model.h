// StoreModel: the reference model of keys, leases and locks, together with a second implementation of the client
// directory: which clients exist, under which names, and with which permissions. Copyable.
#pragma once

#include <map>
#include <string>

#include "sim/checkers/reference_model.h"

namespace loyal::sim {

class StoreModel {
 public:
    using Answer = ReferenceModel::Answer;

    // A client of the genesis configuration. Operators are fixed: no scenario grants or revokes the admin permission.
    void add_genesis_client(const kvstore::ClientRecord& client);
    [[nodiscard]] bool knows(const consensus::ClientId& client) const { return clients_.contains(client); }
    [[nodiscard]] bool allows(const consensus::ClientId& client, const kvstore::Operation& operation) const;

    // Returns false if the model cannot predict the result, so that only the state after the operation is compared.
    [[nodiscard]] bool predicts(const kvstore::Operation& operation) const;
    // The client is allowed to execute `operation`.
    [[nodiscard]] Answer apply(const kvstore::Operation& operation, const consensus::ClientId& client);
    [[nodiscard]] Answer query(const kvstore::Query& query) const;

    [[nodiscard]] ReferenceModel& data() { return data_; }
    [[nodiscard]] const ReferenceModel& data() const { return data_; }

 private:
    [[nodiscard]] kvstore::ClientRecord* named(const std::string& name);
    [[nodiscard]] kvstore::Status change_rights(const std::string& name, const Bytes& prefix, std::uint8_t granted,
                                                std::uint8_t revoked);

    ReferenceModel data_;
    std::map<consensus::ClientId, kvstore::ClientRecord> clients_;
};

}  // namespace loyal::sim
