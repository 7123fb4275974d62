; What the proof assumes about correct replicas and clients. Each comment names the code that must make it true.

; Membership::learn: replicas and clients start in epoch 0, and need a certificate for each further one.
(premise G7-entry ((e Event))
  (=> (and (takes-part e) (distinct E 0)) (and (> E 0) (exists ((c Event)) (and (opens c) (before c e))))))

; The other premises apply only to an epoch that all replicas and clients enter with the same block and configuration.
(assuming one-start)

; ---- Both fault models

(define-fun really-sent ((e Event) (i Id)) Bool
  (=> (and (or (needs-quorum e) (recover e)) (correct i) (in i (senders e)))
      (exists ((m Event)) (and (cites e m) (= (replica m) i)))))

; Signatures and authenticated connections: a message that is counted for a correct replica came from that replica.
(premise authentic-messages ((e Event) (i Id))
  (=> (not (ended-before e)) (really-sent e i)))

; The same holds after the epoch has ended, for a replica or client that lags. A removed member erases its key, but no
; code can ensure that there is no copy.
(premise G10-old-keys ((e Event) (i Id))
  (=> (ended-before e) (really-sent e i)))

; Only members of the epoch count: check_certificate, check_new_view_content, Voter::next_commit,
; Voter::learn_unanimous_commit, accepted_result.
(premise quorum-size ((e Event))
  (=> (needs-quorum e) (>= (size (senders e)) q)))

; Voter::next_vote: a vote names a prepare head of its view.
(premise N4-vote-for-head ((m Event))
  (=> (vote m) (exists ((h Event)) (and (head h) (own-earlier h m) (same-view h m) (= (block h) (block m))))))

; Voter::next_lock: a commit vote is on the chain of its prepare vote.
(premise N5-lock-accepted ((m Event))
  (=> (and (vote m) (has-commit m)) (extends (block m) (lock m))))

; Voter::next_commit, Voter::learn_unanimous_commit: both kinds of commit need commit votes of a single view.
(premise N6-locked ((k Event) (m Event))
  (=> (and (commit k) (cites k m)) (and (vote m) (has-commit m) (before m k) (same-view m k))))

; The same functions: the votes are for the committed block or a descendant.
(premise N6-votes-cover ((k Event) (m Event))
  (=> (and (commit k) (cites k m)) (extends (ite (and byzantine (fast k)) (block m) (lock m)) (block k))))

; Callers of Dispatcher::commit: the block leads to the start of the epoch (G7), or the replica has the votes, or a
; correct replica has already learned the block (a restart; catch-up and state transfer in the crash model), or the
; primary of its view has announced the height (8c). S6-certified covers state transfer in the Byzantine model.
(premise N10-commit-origin ((e Event))
  (=> (and (learn e) (not (and byzantine (installs e))))
      (or (extends genesis (block e))
          (exists ((k Event)) (and (or (commit k) (learn k)) (before k e) (extends (block k) (block e))))
          (and (not byzantine)
               (exists ((a Event) (h Event))
                 (and (announce a) (before a e) (<= (level e) (level a))
                      (adopts h) (own-earlier h e) (same-view h a) (extends (block h) (block e))))))))

; Voter::next_vote: after a VIEW-CHANGE, a replica signs no vote of a lower view.
(premise V2-promise ((r Event) (m Event))
  (=> (and (report r) (vote m) (same-replica m r) (same-life m r) (< (view m) (view r))) (before m r)))

; ViewChanges::make: the reported lock ranks at least as high as every earlier commit vote.
(premise V2-lock ((r Event) (m Event))
  (=> (and (report r) (vote m) (has-commit m) (remembers r m)) (lock-at-least r (view m) (lock m))))

; check_new_view_content: the reports are for this view.
(premise V5-reports ((e Event) (r Event))
  (=> (and (enter e) (cites e r)) (and (report r) (before r e) (same-view r e))))

; select_base.
(premise V4-highest-lock ((e Event) (r Event))
  (=> (and (enter e) (cites e r)) (lock-at-least e (lock-view r) (lock r))))

; raise_base.
(premise V4-base-extends-lock ((e Event))
  (=> (enter e) (extends (block e) (lock e))))

; Proposals::fits, Dispatcher::propose. The block W heights below may have been committed in any view, even a later one.
; The replica compares only the executed height and digest, and its committed head may date from an earlier epoch.
(premise N3-window ((h Event))
  (=> (and (checks h) (> (level h) (+ (height genesis) W)))
      (and (<= (level h) (+ (height (executed h)) W))
           (exists ((X Epoch) (l Event))
             (and (<= X E) (at X (learn l)) (own-earlier l h) (extends (block l) (executed h)))))))

; ---- The end of an epoch, in both fault models

; Dispatcher::next_place, here and in the next: a replica knows of a decision only if it has executed it.
(premise G5-end ((h Event) (d Block))
  (=> (and (checks h) (decides d) (extends (executed h) d)) (<= (level h) (+ (height d) W))))

(premise G5-last-flag ((h Event))
  (=> (and (checks h) (last (block h)))
      (exists ((d Block)) (and (decides d) (past-genesis d) (extends (executed h) d) (= (level h) (+ (height d) W))))))

; Membership::check: condition 1 of a valid certificate.
(premise G6-last ((c Event))
  (=> (handover c) (and (last (block c)) (past-genesis (block c)))))

; Membership::check verifies the commit certificate. The crash model has none, so there the certificate must stem from
; own_epoch_certificate (G17).
(premise G6-committed ((c Event))
  (=> (handover c) (exists ((k Event)) (and (or (commit k) (learn k)) (before k c) (= (block k) (block c))))))

; ---- Lost votes, in both fault models

; Callers of Dispatcher::start_view_change, and check_new_view_content: views advance one at a time.
(premise V1-one-step ((e Event))
  (=> (and (signs e) (> (view e) 1))
      (exists ((g Group))
        (and (>= (size g) q)
             (forall ((i Id))
               (=> (and (correct i) (in i g))
                   (exists ((r Event))
                     (and (report r) (= (replica r) i) (before r e) (>= (view r) (- (view e) 1))))))))))

; Voter::must_stay_silent, after the replica has detected the loss (A1). in_epoch keeps it silent in later epochs, also
; if it has joined again with a new data directory (G8). The recovery may therefore be in an earlier epoch.
(premise A2-silent ((a Event) (e Event))
  (=> (and (signs a) (acts e) (same-replica a e) (< (time a) (lost-at e)))
      (exists ((X Epoch) (c Event)) (and (<= X E) (at X (recover c)) (remembers e c)))))

; Amnesia::answered, here and in the next.
(premise A3-quorum ((c Event))
  (=> (recover c) (>= (size (senders c)) (+ (- n q) w))))

(premise A3-fresh ((c Event) (m Event))
  (=> (and (recover c) (cites c m)) (and (recover-ack m) (< (lost-at c) (time m)) (before m c))))

; ViewChanges::prove_view.
(premise A3-recent ((m Event) (r Event))
  (=> (and (recover-ack m) (report r) (remembers m r)) (>= (view m) (- (view r) 1))))

; Amnesia::silent_view.
(premise A5-lock ((c Event) (m Event))
  (=> (and (recover c) (cites c m)) (> (lock-view c) (+ (view m) 2))))

; Voter::learn_lock; in the crash model, Voter::enter, Voter::accept and Voter::follow_commit.
(premise A5-certificate ((c Event))
  (=> (recover c)
      (exists ((p Event))
        (and (ite byzantine (certificate p) (or (enter p) (propose p))) (= (view p) (lock-view c))
             (= (block p) (lock c))))))

; Dispatcher::may_speak_in and end_amnesia_if_proven, here and in the next.
(premise A5-resume ((c Event) (e Event))
  (=> (and (recover c) (acts e) (remembers e c)) (>= (view e) (lock-view c))))

(premise A5-keeps-lock ((c Event) (r Event))
  (=> (and (recover c) (report r) (remembers r c))
      (and (>= (lock-view r) (lock-view c)) (=> byzantine (>= (head-view r) (lock-view c))))))

; Dispatcher::silent_view. In the crash model, the lock can be on the last block of the previous epoch.
; A block whose log record is corrupt counts as the last one.
(premise G8-end ((c Event))
  (=> (and (recover c) (past-genesis (lock c))) (not (last (lock c)))))

; ---- Clients and reads, in both fault models

; Session: w replicas have replied, and a correct one replies only after it has executed the block (N7).
(premise P2-replies ((a Event))
  (=> (write a)
      (and (>= (size (matching a)) w)
           (forall ((i Id))
             (=> (and (correct i) (in i (matching a)))
                 (exists ((X Epoch) (l Event))
                   (and (at X (learn l)) (= (replica l) i) (before l a) (extends (block l) (block a)))))))))

; The nonce of a read: a client counts only responses to this read.
(premise R1-fresh-responses ((d Event) (r Event))
  (=> (and (read d) (cites d r)) (and (correct (replica r)) (<= (began d) (time r)))))

; ClientRequests::is_of_epoch, here and in the next: a replica responds only to a client of its own epoch, and not after
; it has executed the epoch's last block.
(premise G12-same-epoch ((d Event) (r Event))
  (=> (and (read d) (cites d r)) (response r)))

(premise G12-not-over ((r Event) (d Block))
  (=> (and (response r) (decides d) (extends (block r) d)) (< (target r) (+ (height d) W))))

; voting_start: the base of an epoch's first view is its genesis block.
(premise G7-target ((r Event))
  (=> (response r) (>= (target r) (height genesis))))

; Voter::read_target, here and in the next two: the target is not from a view that the replica has left for another.
(premise R2-view ((r Event) (m Event))
  (=> (and (response r) (vote m) (remembers r m)) (<= (view m) (view r))))

(premise R2-base ((r Event))
  (=> (and (response r) (> (view r) 0))
      (exists ((e Event)) (and (enter e) (own-earlier e r) (same-view e r) (>= (target r) (level e))))))

(premise R2-lock ((r Event) (m Event))
  (=> (and (response r) (vote m) (has-commit m) (remembers r m) (same-view m r)) (>= (target r) (height (lock m)))))

; ReadQueue::answerable.
(premise R2-wait ((r Event))
  (=> (response r) (>= (level r) (target r))))

; Chain: only committed blocks are executed.
(premise N7-committed-state ((r Event))
  (=> (and (response r) (distinct (block r) root))
      (exists ((X Epoch) (l Event)) (and (at X (learn l)) (same-replica l r) (extends (block l) (block r))))))

; accepted_result: the whole quorum matches, or w replicas match that have executed all targets of the quorum.
(premise R3-accept ((d Event))
  (=> (read d)
      (or (forall ((r Event)) (=> (cites d r) (returns d r)))
          (and (>= (size (matching d)) w)
               (forall ((i Id))
                 (=> (and (correct i) (in i (matching d)))
                     (exists ((s Event))
                       (and (response s) (= (replica s) i) (returns d s)
                            (forall ((r Event)) (=> (cites d r) (>= (level s) (target r))))))))))))

; ---- The Byzantine fault model

(assuming (and one-start byzantine))

; Voter::accept, Voter::follow_commit: a vote extends the replica's earlier votes of that view.
(premise N3-one-chain ((a Event) (b Event))
  (=> (and (vote a) (vote b) (same-replica a b) (same-life a b) (same-view a b) (not (before b a)))
      (extends (block b) (block a))))

; Voter::accept, Voter::accept_base, Voter::follow_commit. In the last case, the head need not extend the base that
; this replica accepted, because the primary may have sent several NEW-VIEW messages.
(premise V5-head-origin ((h Event))
  (=> (head h)
      (or (initial h)
          (by-proposal h)
          (exists ((e Event)) (and (enter e) (own-earlier e h) (same-view e h) (= (block e) (block h))))
          (and (past-genesis (block h)) (= (proposed-in (block h)) (view h))
               (exists ((l Event)) (and (learn l) (own-earlier l h) (= (block l) (block h))))))))

; Callers of Dispatcher::hold_proposal, and Proposals::propose.
(premise N3-view ((h Event))
  (=> (and (head h) (by-proposal h)) (= (proposed-in (block h)) (view h))))

; Proposals::fits, or Proposals::propose for a primary's own block, here and in the next.
(premise N3-parent ((h Event))
  (=> (and (head h) (by-proposal h))
      (exists ((p Event)) (and (head p) (own-earlier p h) (same-view p h) (child (block h) (block p))))))

(premise N3-version ((h Event) (parent Block))
  (=> (and (head h) (by-proposal h) (child (block h) parent) (fast-version parent)) (fast-version (block h))))

; Checkpoints::agrees: the root in an accepted header is that of a lower state, which a correct replica has reached.
(premise S4-own-root ((h Event) (s Block))
  (=> (and (checks h) (carries (block h) s))
      (and (< (height s) (level h))
           (exists ((X Epoch) (l Event)) (and (<= X E) (at X (learn l)) (before l h) (extends (block l) s))))))

; The verifier of a checkpoint's proof, and StateRecovery: a committed header holds the installed state's root.
(premise S6-certified ((e Event))
  (=> (and (learn e) (installs e))
      (exists ((k Event) (b Block)) (and (commit k) (before k e) (extends (block k) b) (carries b (block e))))))

; check_certificate: condition 1 of cert_ok.
(premise cert-epoch ((p Event))
  (=> (certificate p) (past-genesis (block p))))

; check_certificate: conditions 3 and 4 of cert_ok.
(premise cert-path ((p Event) (m Event))
  (=> (and (certificate p) (cites p m)) (and (vote m) (before m p) (same-view m p) (extends (block m) (block p)))))

; check_certified_vote: condition 5 of cert_ok. Voter::next_lock does not go below the base.
(premise cert-base ((p Event) (m Event))
  (=> (and (certificate p) (cites p m))
      (forall ((b Block)) (=> (and (extends (block m) b) (above b (block p))) (= (proposed-in b) (view p))))))

; Voter::learn_lock.
(premise N5-certificate ((m Event))
  (=> (and (vote m) (has-commit m))
      (exists ((p Event)) (and (certificate p) (before p m) (same-view p m) (= (block p) (lock m))))))

; Voter::learn_unanimous_commit, here and in the next two.
(premise N6-all-vote ((k Event) (i Id))
  (=> (and (commit k) (fast k) (correct i))
      (exists ((m Event)) (and (vote m) (= (replica m) i) (before m k) (same-view m k) (extends (block m) (block k))))))

(premise N6-lock-near ((k Event) (m Event))
  (=> (and (commit k) (fast k) (cites k m)) (<= (level k) (+ (height (lock m)) W))))

(premise N6-version ((k Event) (m Event))
  (=> (and (commit k) (fast k) (cites k m)) (and (fast-version (block k)) (fast-version (lock m)))))

; ViewChanges::make: the "last vote" is the prepare head, for which the replica may never have signed a VOTE.
(premise V2-reports-head ((r Event))
  (=> (report r)
      (and (< (head-view r) (view r))
           (exists ((h Event)) (and (head h) (own-earlier h r) (= (view h) (head-view r)) (= (block h) (block r)))))))

; The reported head covers the replica's earlier votes.
(premise V2-last-vote ((r Event) (m Event))
  (=> (and (report r) (vote m) (remembers r m))
      (or (> (head-view r) (view m)) (and (= (head-view r) (view m)) (extends (block r) (block m))))))

; check_view_change_content.
(premise V5-lock-view ((e Event))
  (=> (enter e) (< (lock-view e) (view e))))

; MessageVerifier::Builder::proof_of.
(premise V5-certificate ((e Event))
  (=> (enter e)
      (or (has-genesis-lock e)
          (exists ((p Event)) (and (certificate p) (before p e) (= (view p) (lock-view e)) (= (block p) (lock e)))))))

; reported_above: in the NEW-VIEW of e, the report r counts for the block b.
(define-fun counts-for ((e Event) (r Event) (b Block)) Bool
  (and (>= (head-view r) (lock-view e)) (<= (level r) (+ (height (lock e)) (* 2 W)))
       (extends (block r) b) (above b (lock e))))
(define-fun enough-support ((e Event) (b Block)) Bool (>= (+ (size (supporters e b)) fb) (size (senders e))))

; raise_base, here and in the next two.
(premise V4-count ((e Event) (b Block) (i Id))
  (=> (and (enter e) (correct i))
      (= (in i (supporters e b)) (exists ((r Event)) (and (cites e r) (= (replica r) i) (counts-for e r b))))))

(premise V4-raise-supported ((e Event))
  (=> (and (enter e) (distinct (block e) (lock e))) (enough-support e (block e))))

(premise V4-fast ((e Event) (b Block))
  (=> (and (enter e) (>= (lock-view e) 0) (fast-version (lock e)) (above b (lock e)) (enough-support e b))
      (>= (level e) (height b))))

; The replica has learned a block that is higher than all of its votes so far in the view of r.
(define overtaken ((r Event))
  (exists ((l Event))
    (and (learn l) (own-earlier l r)
         (forall ((m Event)) (=> (and (vote m) (own-earlier m r) (same-view m r)) (< (level m) (level l)))))))

; Voter::read_target. An overtaken replica may have evicted the header of its head, and then falls back to its lock.
(premise R2-vote ((r Event) (m Event))
  (=> (and (response r) (vote m) (remembers r m) (same-view m r) (fast-version (block m)))
      (or (>= (target r) (level m)) (overtaken r))))

; ---- The crash fault model

(assuming (and one-start (not byzantine)))

(define-fun two-lives ((a Event) (b Event)) Bool (and (same-replica a b) (not (same-life a b))))

; Dispatcher::try_new_view: a view has one NEW-VIEW, even if its primary restarts, unless the primary loses its votes.
(premise D3-one-base ((a Event) (b Event))
  (=> (and (enter a) (enter b) (same-view a b))
      (and (> (view a) 0)
           (or (= (block a) (block b))
               (exists ((x Event) (y Event))
                 (and (new-view x) (new-view y) (same-view x a) (same-view y a) (two-lives x y)))))))

; A view has one primary, which builds on its previous proposal and gives up the view if it restarts.
(premise D3-one-chain ((a Event) (b Event))
  (=> (and (propose a) (propose b) (same-view a b)) (or (one-chain (block a) (block b)) (two-lives a b))))

; Dispatcher::propose, here and in the next.
(premise N2-extends-base ((p Event))
  (=> (propose p)
      (ite (= (view p) 0) (extends (block p) genesis)
           (exists ((e Event)) (and (enter e) (own-earlier e p) (same-view e p) (extends (block p) (block e)))))))

(premise N2-parent ((p Event))
  (=> (propose p)
      (or (child (block p) genesis)
          (exists ((e Event)) (and (or (enter e) (propose e)) (before e p) (child (block p) (block e)))))))

; Voter::accept, Voter::accept_base, Voter::follow_commit: a head is the base or a proposal of its view.
(premise crash-head-origin ((h Event))
  (=> (head h)
      (or (initial h)
          (exists ((p Event)) (and (or (enter p) (propose p)) (before p h) (same-view p h) (= (block p) (block h)))))))

; Voter::enter, Voter::accept, Voter::follow_commit (8a).
(premise crash-lock-origin ((r Event))
  (=> (report r)
      (or (has-genesis-lock r)
          (exists ((h Event)) (and (adopts h) (own-earlier h r) (= (view h) (lock-view r)) (= (block h) (lock r)))))))

; select_base: the highest lock is one of those reported, and the base is not raised above it.
(premise crash-lock-reported ((e Event))
  (=> (enter e)
      (and (extends (lock e) (block e))
           (exists ((r Event)) (and (cites e r) (= (lock-view r) (lock-view e)) (= (lock r) (lock e)))))))

; Dispatcher::committed_to_report: the block is committed, and on the chain of the primary's own view (8c).
(premise crash-announce ((a Event))
  (=> (announce a)
      (and (exists ((l Event)) (and (learn l) (own-earlier l a) (extends (block l) (block a))))
           (exists ((h Event)) (and (or (adopts h) (propose h)) (same-view h a) (extends (block h) (block a)))))))
