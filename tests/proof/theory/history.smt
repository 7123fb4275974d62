; The vocabulary: blocks, and the events of one execution in one epoch.

; ---- Blocks form a tree, because hashes do not collide. Views and heights count from the start of the epoch.

(declare-sort Block 0)
(declare-fun genesis () Block)
(declare-fun W () Int)
(declare-fun extends (Block Block) Bool)  ; the first block is the second one, or a descendant of it
(declare-fun height (Block) Int)
(declare-fun proposed-in (Block) Int)  ; the view in the header
(declare-fun fast-version (Block) Bool)  ; the feature version is 2 or later
(define-fun one-chain ((a Block) (b Block)) Bool (or (extends a b) (extends b a)))
(define-fun above ((a Block) (b Block)) Bool (and (extends a b) (distinct a b)))
(define child ((b Block) (parent Block))
  (and (above b parent) (forall ((a Block)) (=> (above b a) (extends parent a)))))

(axiom tree ()
  (and (= (height genesis) 0)
       (forall ((a Block)) (and (extends a a) (extends a genesis)))
       (forall ((a Block) (b Block)) (=> (above a b) (> (height a) (height b))))
       (forall ((a Block) (b Block) (c Block)) (=> (and (extends a b) (extends b c)) (extends a c)))
       (forall ((a Block) (b Block) (c Block)) (=> (and (extends a b) (extends a c)) (one-chain b c)))))

; ---- An event is a step of a correct replica or client. Byzantine replicas have no events, so they may sign anything.
; A change of the voting state that a crash erases before it is durable is not an event (D1).

(declare-sort Event 0)
(declare-fun time (Event) Int)  ; the position in the execution; no replica can read it
(declare-fun replica (Event) Index)
(declare-fun view (Event) Int)
(declare-fun block (Event) Block)
(declare-fun lock (Event) Block)
(declare-fun lock-view (Event) Int)  ; -1 for the genesis lock
(declare-fun head-view (Event) Int)

; The prepare head moves to `block`. Every replica starts with such an event for genesis in view 0.
(declare-fun head (Event) Bool)
; The head moves because the replica accepts a proposal (Voter::accept).
(declare-fun by-proposal (Event) Bool)
; The replica signs a VOTE to prepare `block`, and, if `has-commit`, to commit `lock`.
(declare-fun vote (Event) Bool)
(declare-fun has-commit (Event) Bool)
; The replica signs a VIEW-CHANGE for `view`. It reports (lock-view, lock) and the prepare head (head-view, block).
(declare-fun report (Event) Bool)
; The replica accepts a NEW-VIEW with the base `block` and the highest lock (lock-view, lock).
(declare-fun enter (Event) Bool)
; The replica builds or verifies a prepare certificate of `view` for `block`.
(declare-fun certificate (Event) Bool)
; The replica finds that votes of `view` commit `block`, directly or in a commit certificate; in one round if `fast`.
(declare-fun commit (Event) Bool)
(declare-fun fast (Event) Bool)
; The replica marks `block` as committed, for any reason.
(declare-fun learn (Event) Bool)
; Crash model: the primary proposes `block`, or announces the nonzero height of `block` as committed.
(declare-fun propose (Event) Bool)
(declare-fun announce (Event) Bool)
; The replica makes its last choice of a read's target height, in `view`. It later responds from the state at `block`.
(declare-fun response (Event) Bool)
(declare-fun target (Event) Int)
; A client accepts the outcome of a write in `block`, or the result of a read that it `began` at an earlier time.
(declare-fun write (Event) Bool)
(declare-fun read (Event) Bool)
(declare-fun began (Event) Int)
(declare-fun matching (Event) Group)  ; the replicas that the client counts as having sent that outcome or result
(declare-fun returns (Event Event) Bool)  ; the read's result is that of this response

; An event that rests on a quorum of messages has their `senders`, and `cites` the messages of the correct ones.
; The quorum of a fast commit consists of the votes that carry a recent lock.
(declare-fun senders (Event) Group)
(declare-fun cites (Event Event) Bool)
(declare-fun supporters (Event Block) Group)  ; the senders whose reports raise_base() counts for a block

(axiom naturals ((e Event)) (and (>= (time e) 0) (>= (view e) 0)))
(axiom window () (>= W 1))

(define-fun before ((a Event) (b Event)) Bool (< (time a) (time b)))
(define-fun same-view ((a Event) (b Event)) Bool (= (view a) (view b)))
(define-fun same-replica ((a Event) (b Event)) Bool (= (replica a) (replica b)))
(define-fun own-earlier ((a Event) (b Event)) Bool (and (same-replica a b) (before a b)))
(define-fun level ((e Event)) Int (height (block e)))
(define-fun adopts ((e Event)) Bool (or (head e) (enter e)))
(define-fun initial ((e Event)) Bool (and (= (view e) 0) (= (block e) genesis)))
(define-fun needs-quorum ((e Event)) Bool (or (certificate e) (commit e) (enter e) (read e)))
(define-fun has-genesis-lock ((e Event)) Bool (and (= (lock-view e) (- 1)) (= (lock e) genesis)))
(define-fun lock-at-least ((e Event) (v Int) (b Block)) Bool
  (or (> (lock-view e) v) (and (= (lock-view e) v) (>= (height (lock e)) (height b)))))
