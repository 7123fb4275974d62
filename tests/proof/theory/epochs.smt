; The epochs form one chain. Each epoch that meets the condition `sound` makes the next one meet it.

(define ended-by ((e Event)) (ended-before e))
(define began-by ((e Event)) (forall ((X Epoch)) (=> (and (<= 0 X) (< X E)) (at X (ended-by e)))))

(lemma next-epoch-begins ((c Event) (e Event))
  (=> (and (opens c) (before c e) (at (- E 1) (began-by c))) (began-by e))
  :using (began-by ended-by))

(lemma first-epoch-begins ((e Event))
  (=> (= E 0) (began-by e))
  :using (began-by))

(lemma epochs-are-ordered ((e Event))
  (=> (takes-part e) (and (>= E 0) (began-by e)))
  :induction E :using (G7-entry first-epoch-begins next-epoch-begins))

(lemma earlier-epochs-ended ((e Event) (X Epoch) (k Event))
  (=> (and (takes-part e) (at X (takes-part k)) (< X E)) (at X (ended-by e)))
  :using (epochs-are-ordered began-by))

; The claim of all-epochs-sound, for the epochs before this one.
(define past-is-sound () (forall ((X Epoch)) (=> (and (<= 0 X) (< X E)) (at X sound))))

(lemma start-is-agreed ()
  (=> past-is-sound one-start)
  :using (past-is-sound one-start start one-end epochs-are-ordered))

(lemma start-is-previous-end ((e Event))
  (=> (and (takes-part e) (> E 0)) (exists ((c Event)) (and (opens c) (= (block c) genesis))))
  :using (G7-entry start))

(lemma start-includes-earlier-ends ((e Event) (X Epoch) (c Event))
  (=> (and past-is-sound (takes-part e) (at X (handover c)) (< X E)) (extends genesis (block c)))
  :induction E :using (past-is-sound epochs-are-ordered start-is-previous-end one-end end-extends-genesis tree))

(lemma start-includes-earlier-blocks ((e Event) (X Epoch) (k Event))
  (=> (and past-is-sound (takes-part e) (at X (or (commit k) (learn k))) (< X E)) (extends genesis (block k)))
  :using (past-is-sound epochs-are-ordered earlier-epochs-ended ended-by start-includes-earlier-ends
          end-includes-commits end-includes-learned tree))

(lemma start-settles-roots ((e Event) (b Block) (s Block))
  (=> (and byzantine past-is-sound (takes-part e) (extends genesis b) (carries b s)) (extends b s))
  :using (past-is-sound epochs-are-ordered start start-is-previous-end roots-are-settled tree))

(lemma no-recovery-in-earlier-epoch ((a Event) (X Epoch) (c Event))
  (=> (and past-is-sound (signs a) (at X (recover c)) (< (time a) (lost-at c))) (>= X E))
  :using (past-is-sound epochs-are-ordered earlier-epochs-ended ended-by no-recovery-after-end))

(lemma recoveries-are-here ()
  (=> past-is-sound recovers-here)
  :using (recovers-here start-is-agreed A2-silent no-recovery-in-earlier-epoch))

(lemma next-epoch-sound ()
  (=> past-is-sound sound)
  :using (start-is-agreed recoveries-are-here past-is-settled start-includes-earlier-blocks old-roots-are-settled
          start-settles-roots))

(lemma past-is-always-sound ()
  past-is-sound
  :induction E :using (past-is-sound next-epoch-sound))

(lemma all-epochs-sound ()
  sound
  :using (past-is-always-sound next-epoch-sound))

; ---- Agreement

(lemma start-includes-earlier-commits ((e Event) (X Epoch) (k Event))
  (=> (and (takes-part e) (at X (commit k)) (< X E)) (extends genesis (block k)))
  :using (start-includes-earlier-blocks past-is-always-sound))

(lemma later-commits-agree ((a Event) (X Epoch) (b Event))
  (=> (and (commit a) (at X (commit b)) (< X E)) (one-chain (block a) (block b)))
  :using (start-includes-earlier-commits all-epochs-sound commit-was-head extends-genesis tree))

(lemma all-commits-agree ((a Event) (X Epoch) (b Event))
  (=> (and (commit a) (at X (commit b))) (one-chain (block a) (block b)))
  :using (later-commits-agree commits-agree all-epochs-sound))

(lemma start-was-committed ((e Event))
  (=> (and (takes-part e) (distinct genesis root))
      (exists ((k Event)) (and (at (- E 1) (commit k)) (before k e) (extends (block k) genesis))))
  :using (G7-entry start one-start all-epochs-sound handover-was-committed))

(lemma learned-in-some-epoch ((l Event))
  (=> (and (learn l) (distinct (block l) root))
      (exists ((X Epoch) (k Event)) (and (at X (commit k)) (before k l) (extends (block k) (block l)))))
  :using (learned-was-committed start-was-committed all-epochs-sound tree))

; ---- Reads

(lemma state-was-committed ((r Event))
  (=> (and (response r) (distinct (block r) root))
      (exists ((X Epoch) (k Event)) (and (at X (commit k)) (extends (block k) (block r)))))
  :using (N7-committed-state learned-in-some-epoch all-epochs-sound tree))

(lemma state-contains-commit ((r Event) (X Epoch) (k Event) (b Block))
  (=> (and (response r) (at X (commit k)) (extends (block k) b) (>= (level r) (height b))) (extends (block r) b))
  :using (state-was-committed all-commits-agree tree))

(lemma target-below-end ((r Event) (c Event))
  (=> (and (response r) (handover c)) (< (target r) (level c)))
  :using (all-epochs-sound handover-follows-decision chosen R2-wait state-contains-commit G12-not-over window))

(lemma no-read-after-end ((d Event) (c Event))
  (=> (and (read d) (handover c)) (<= (began d) (time c)))
  :using (all-epochs-sound handover-was-committed quorum-covers-commit G12-same-epoch target-below-end tree))

(lemma result-covers-genesis ((d Event))
  (=> (read d) (exists ((r Event)) (and (response r) (returns d r) (>= (level r) (height genesis)))))
  :using (all-epochs-sound correct-sender G12-same-epoch R3-accept G7-target R2-wait w-include-a-correct-replica))

(lemma no-read-after-later-commit ((d Event) (X Epoch) (k Event))
  (=> (and (read d) (at X (commit k)) (< (time k) (began d))) (<= X E))
  :using (earlier-epochs-ended ended-by no-read-after-end))

(lemma result-covers-any-commit ((d Event) (X Epoch) (k Event))
  (=> (and (read d) (at X (commit k)) (< (time k) (began d)))
      (exists ((r Event)) (and (response r) (returns d r) (>= (level r) (level k)))))
  :using (no-read-after-later-commit result-covers-commit all-epochs-sound result-covers-genesis
          start-includes-earlier-commits tree))

(lemma write-was-committed ((a Event))
  (=> (and (write a) (distinct (block a) root))
      (exists ((X Epoch) (k Event)) (and (at X (commit k)) (before k a) (extends (block k) (block a)))))
  :using (all-epochs-sound P2-replies w-include-a-correct-replica learned-in-some-epoch tree))
