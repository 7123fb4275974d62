; The vocabulary: blocks, and the events of one execution.

; ---- Blocks form a tree, because hashes do not collide. Views count from the start of their epoch.

(declare-sort Block 0)
(declare-fun root () Block)  ; the block at height 0
(declare-per-epoch genesis () Block)  ; the block on which the epoch starts; see the axiom `start`
(declare-per-epoch W () Int)
(declare-fun extends (Block Block) Bool)  ; the first block is the second one, or a descendant of it
(declare-fun height (Block) Int)
(declare-fun proposed-in (Block) Int)  ; the view in the header
(declare-fun fast-version (Block) Bool)  ; the feature version is 2 or later
(declare-fun last (Block) Bool)  ; the header has the LAST flag
(declare-per-epoch decides (Block) Bool)  ; executing the block decides the change that ends this epoch (G4)
; The first block's header holds the root of the state after the second block (S4). A state includes its block's ID.
(declare-fun carries (Block Block) Bool)
(define-fun past-genesis ((b Block)) Bool (> (height b) (height genesis)))
(define-fun one-chain ((a Block) (b Block)) Bool (or (extends a b) (extends b a)))
(define-fun above ((a Block) (b Block)) Bool (and (extends a b) (distinct a b)))
(define child ((b Block) (parent Block))
  (and (above b parent) (forall ((a Block)) (=> (above b a) (extends parent a)))))

(axiom tree ()
  (and (= (height root) 0) (forall ((a Block)) (not (carries root a)))
       (forall ((a Block)) (and (extends a a) (extends a root)))
       (forall ((a Block) (b Block)) (=> (above a b) (> (height a) (height b))))
       (forall ((a Block) (b Block) (c Block)) (=> (and (extends a b) (extends b c)) (extends a c)))
       (forall ((a Block) (b Block) (c Block)) (=> (and (extends a b) (extends a c)) (one-chain b c)))))

; ---- An event is a step of a correct replica or client. Byzantine replicas have no events, so they may sign anything.
; A change of the voting state that a crash erases before it is durable is not an event (D1).
; The kinds of events are declared per epoch, so a message that counts in an epoch was sent in that epoch (G2).

(declare-sort Event 0)
(declare-fun time (Event) Int)  ; the position in the execution; no replica can read it
(declare-fun replica (Event) Id)
(declare-fun view (Event) Int)
(declare-fun block (Event) Block)
(declare-fun lock (Event) Block)
(declare-fun lock-view (Event) Int)  ; -1 for the genesis lock
(declare-fun head-view (Event) Int)
; The time at which the replica last lost its voting state, or -1. A replica's *life* lasts from one loss to the next.
(declare-fun lost-at (Event) Int)

; The prepare head moves to `block`. Every replica starts with such an event for genesis in view 0.
(declare-per-epoch head (Event) Bool)
; The head moves because the replica accepts a proposal (Voter::accept).
(declare-fun by-proposal (Event) Bool)
(declare-fun executed (Event) Block)  ; the last block that the replica has executed when it accepts or proposes one
; The replica signs a VOTE to prepare `block`, and, if `has-commit`, to commit `lock`.
(declare-per-epoch vote (Event) Bool)
(declare-fun has-commit (Event) Bool)
; The replica signs a VIEW-CHANGE for `view`. It reports (lock-view, lock) and the prepare head (head-view, block).
(declare-per-epoch report (Event) Bool)
; The replica accepts a NEW-VIEW with the base `block` and the highest lock (lock-view, lock).
(declare-per-epoch enter (Event) Bool)
; The replica builds or verifies a prepare certificate of `view` for `block`.
(declare-per-epoch certificate (Event) Bool)
; The replica finds that votes of `view` commit `block`, directly or in a commit certificate; in one round if `fast`.
(declare-per-epoch commit (Event) Bool)
(declare-fun fast (Event) Bool)
; The replica marks `block` as committed, for any reason. The event belongs to the epoch whose messages show that.
; A block that the replica takes from a trusted peer (crash model), or reloads at a restart, keeps the epoch of the
; original `learn`: the one in which a correct replica first learned it. Entering an epoch counts as a `learn` of its
; genesis block in that epoch.
(declare-per-epoch learn (Event) Bool)
(declare-fun installs (Event) Bool)  ; it does so because it installs the state after `block`, from a state transfer
; Crash model: the primary proposes `block`, or announces the nonzero height of `block` as committed.
(declare-per-epoch propose (Event) Bool)
(declare-per-epoch announce (Event) Bool)
; Crash model: the primary makes a NEW-VIEW for `view`.
(declare-per-epoch new-view (Event) Bool)
; The replica sends a RECOVER-ACK that proves `view`.
(declare-per-epoch recover-ack (Event) Bool)
; An amnesiac completes its recovery, with the lock (lock-view, lock). It counts even before it is durable.
(declare-per-epoch recover (Event) Bool)
; The replica makes its last choice of a read's target height, in `view`. It later responds from the state at `block`.
(declare-per-epoch response (Event) Bool)
(declare-fun target (Event) Int)
; A client accepts the outcome of a write in `block`, or the result of a read that it `began` at an earlier time.
(declare-per-epoch write (Event) Bool)
(declare-per-epoch read (Event) Bool)
(declare-fun began (Event) Int)
(declare-fun matching (Event) Group)  ; the replicas that the client counts as having sent that outcome or result
(declare-fun returns (Event Event) Bool)  ; the read's result is that of this response
; A replica or client accepts an epoch-change certificate for the end of this epoch, whose header is that of `block`.
(declare-per-epoch handover (Event) Bool)

; An event that rests on a quorum of messages has their `senders`, and `cites` the messages of the correct ones.
; The quorum of a fast commit consists of the votes that carry a recent lock.
(declare-fun senders (Event) Group)
(declare-fun cites (Event Event) Bool)
(declare-fun supporters (Event Block) Group)  ; the senders whose reports raise_base() counts for a block

(axiom naturals ((e Event)) (and (>= (time e) 0) (>= (view e) 0)))
(axiom window () (>= W 1))

; Nothing here says that the certificates for an epoch's end agree. `genesis` is merely the block of one of them, and
; the members and W are those of the configuration that this block names.
(define-fun opens ((c Event)) Bool (at (- E 1) (handover c)))
(axiom start ((c Event))
  (and (=> (= E 0) (= genesis root))
       (=> (opens c) (exists ((x Event)) (and (opens x) (= (block x) genesis))))))

(define-fun before ((a Event) (b Event)) Bool (< (time a) (time b)))
(define-fun same-view ((a Event) (b Event)) Bool (= (view a) (view b)))
(define-fun same-replica ((a Event) (b Event)) Bool (= (replica a) (replica b)))
(define-fun own-earlier ((a Event) (b Event)) Bool (and (same-replica a b) (before a b)))
(define-fun level ((e Event)) Int (height (block e)))
(define-fun adopts ((e Event)) Bool (or (head e) (enter e)))
(define-fun checks ((e Event)) Bool (ite byzantine (and (head e) (by-proposal e)) (propose e)))
(define-fun ended-before ((e Event)) Bool (exists ((c Event)) (and (handover c) (before c e))))
(define-fun same-life ((a Event) (b Event)) Bool (= (lost-at a) (lost-at b)))
(define-fun remembers ((e Event) (a Event)) Bool (and (own-earlier a e) (same-life a e)))
(define-fun signs ((e Event)) Bool (or (vote e) (report e) (propose e) (new-view e)))
(define-fun acts ((e Event)) Bool (or (signs e) (response e) (recover-ack e)))
(define-fun takes-part ((e Event)) Bool (or (signs e) (commit e) (learn e) (read e) (handover e) (recover e)))
(define-fun initial ((e Event)) Bool (and (= (view e) 0) (= (block e) genesis)))
(define-fun needs-quorum ((e Event)) Bool (or (certificate e) (commit e) (enter e) (read e)))
(define-fun has-genesis-lock ((e Event)) Bool (and (= (lock-view e) (- 1)) (= (lock e) genesis)))
(define-fun lock-at-least ((e Event) (v Int) (b Block)) Bool
  (or (> (lock-view e) v) (and (= (lock-view e) v) (>= (height (lock e)) (height b)))))

(axiom lives ((a Event) (b Event))
  (and (< (lost-at b) (time b))
       (=> (and (same-replica a b) (not (before b a))) (or (same-life a b) (< (time a) (lost-at b))))))

; ---- The lemmas about a single epoch have the condition `sound`. epochs.smt proves that every epoch meets it.

; All replicas and clients enter the epoch with the same block.
(define one-start () (forall ((c Event)) (=> (opens c) (= (block c) genesis))))

; A replica that has lost its record of this epoch acts in it again only after a recovery in this epoch.
(define recovers-here ()
  (forall ((a Event) (e Event))
    (=> (and (signs a) (acts e) (same-replica a e) (< (time a) (lost-at e)))
        (exists ((c Event)) (and (recover c) (remembers e c))))))

; The blocks and checkpoints of earlier epochs lead to the genesis block of this one.
(define past-is-settled ()
  (forall ((e Event) (X Epoch) (k Event))
    (=> (and (takes-part e) (< X E) (at X (learn k))) (extends genesis (block k)))))
(define old-roots-are-settled ()
  (forall ((e Event) (b Block) (s Block)) (=> (and (takes-part e) (extends genesis b) (carries b s)) (extends b s))))

(define-fun sound () Bool (and one-start recovers-here past-is-settled (=> byzantine old-roots-are-settled)))
