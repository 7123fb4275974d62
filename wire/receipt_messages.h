// The request for a receipt and its response, which Client::receipt() exposes. client_messages.h has the others.
#pragma once

#include "crypto/signature.h"
#include "kvstore/operation/receipt.h"

namespace loyal::wire {

// Requests a receipt, which is the replica's signed proof of the result of one of this client's operations (protocol
// rule P3). The operation is identified by its session, its sequence number and the height of the block that executed
// it.
struct ReceiptAsk {
    std::uint64_t nonce = 0;
    consensus::SessionId session;
    consensus::Seq seq;
    consensus::Height height;
};
// The response to a ReceiptAsk: the replica's signed proof (receipt) of an operation's result.
struct ReceiptAnswer {
    std::uint64_t nonce = 0;
    kvstore::Receipt receipt;
    crypto::Signature signature;  // The replica's signature over consensus::receipt_content().
};

}  // namespace loyal::wire
