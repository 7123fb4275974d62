// Answers to clients about checkpoints and the state at them, for backups. Read in the background, out of a budget of
// their own; only for administrators, because the state holds everybody's sessions.
#include <utility>

#include "replica/replica.h"

namespace loyal::replica {

void Replica::serve_client(LinkId link, const consensus::ClientId& client, ServeClient task) {
    const std::uint64_t nonce = task.nonce;
    if (clients_.is_operator(client) && !task.request) {
        operations_.audit().served(caller_of(link, client), "backup");
    }
    if (!clients_.is_operator(client)) {
        operations_.audit().denied(caller_of(link, client), "backup");
        answer_operator(link, wire::Refusal{self_,
                                            wire::RefusalCode::not_allowed,
                                            true,
                                            {},
                                            nonce,
                                            "only a client with the admin right may take a backup"});
    } else if (!workers_.background.submit_client(std::move(task))) {
        answer_operator(
            link,
            wire::Refusal{
                self_, wire::RefusalCode::busy, true, {}, nonce, "too many parts of the state are asked for at once"});
    }
}

void Replica::prove_to_client(LinkId link, const consensus::ClientId& client, wire::StateProofAsk ask) {
    const kvstore::ClientRecord* record = clients_.clients().find(client);
    const bool may_read = record != nullptr && kvstore::may(*record, {ask.key, std::nullopt}, kvstore::right_read);
    if (!may_read) {
        operations_.audit().denied(caller_of(link, client), "proof", kvstore::Range{ask.key});
    }
    if (may_read && workers_.background.submit_client({link, ask.nonce, std::nullopt, std::move(ask.key)})) {
        return;
    }
    answer_operator(link, wire::Refusal{self_,
                                        may_read ? wire::RefusalCode::busy : wire::RefusalCode::denied,
                                        true,
                                        {},
                                        ask.nonce,
                                        may_read ? "too many parts of the state are asked for at once"
                                                 : "this client has no right to read that key"});
}

void Replica::on_client_answer(AnswerClient answer) {
    if (auto* chunk = std::get_if<consensus::StateChunk>(&answer.answer)) {
        node_.client_backup(answer.link, wire::StateAnswer{answer.nonce, std::move(*chunk)});
    } else if (auto* proof = std::get_if<std::optional<consensus::CheckpointProof>>(&answer.answer)) {
        node_.client_backup(answer.link,
                            wire::CheckpointAnswer{answer.nonce, std::move(*proof), node_.executed_height()});
    } else if (auto* state = std::get_if<Result<kvstore::StateProof>>(&answer.answer)) {
        node_.client_state_proof(answer.link, answer.nonce, std::move(*state));
    } else if (auto* news = std::get_if<SnapshotNews>(&answer.answer)) {
        node_.client_snapshot(answer.link, {answer.nonce, std::nullopt, node_.executed_height(), std::move(news->proof),
                                            news->looked_at});
    }
}

}  // namespace loyal::replica
