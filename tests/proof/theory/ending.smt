; An epoch has one last block, which includes all of its commits.

(assuming sound)

(lemma commits-agree ((a Event) (b Event))
  (=> (and (commit a) (commit b)) (one-chain (block a) (block b)))
  :using (byzantine-commits-agree crash-commits-agree))

(lemma extends-genesis ((h Event))
  (=> (adopts h) (extends (block h) genesis))
  :using (byzantine-extends-genesis crash-extends-genesis))

(lemma block-was-checked ((h Event) (b Block))
  (=> (and (head h) (extends (block h) b) (past-genesis b)) (exists ((p Event)) (and (checks p) (= (block p) b))))
  :using (validity crash-validity))

; The block is committed in this epoch.
(define chosen ((b Block)) (exists ((k Event)) (and (commit k) (extends (block k) b))))

(lemma chosen-blocks-agree ((a Block) (b Block))
  (=> (and (chosen a) (chosen b) (<= (height b) (height a))) (extends a b))
  :using (chosen commits-agree tree))

(lemma executed-is-chosen ((p Event) (b Block))
  (=> (and (checks p) (chosen b) (> (level p) (+ (height genesis) W)))
      (and (chosen (executed p)) (<= (level p) (+ (height (executed p)) W))))
  :using (executed-was-learned-here learned-was-committed chosen tree))

(lemma decision-limits-blocks ((d Block) (p Event))
  (=> (and (decides d) (chosen d) (past-genesis d) (checks p)) (<= (level p) (+ (height d) W)))
  :using (executed-is-chosen chosen-blocks-agree G5-end window tree))

(lemma handover-was-committed ((c Event))
  (=> (handover c) (exists ((k Event)) (and (commit k) (before k c) (extends (block k) (block c)))))
  :using (G6-committed G6-last learned-was-committed tree))

(lemma handover-was-head ((c Event))
  (=> (handover c) (and (chosen (block c)) (exists ((h Event)) (and (head h) (extends (block h) (block c))))))
  :using (handover-was-committed commit-was-head chosen tree))

(lemma handover-follows-decision ((c Event))
  (=> (handover c) (exists ((d Block)) (and (decides d) (chosen d) (past-genesis d) (= (level c) (+ (height d) W)))))
  :using (handover-was-head G6-last block-was-checked G5-last-flag executed-is-chosen chosen tree))

(lemma nothing-checked-beyond-end ((c Event) (p Event))
  (=> (and (handover c) (checks p)) (<= (level p) (level c)))
  :using (handover-follows-decision decision-limits-blocks))

(lemma no-head-beyond-end ((c Event) (h Event))
  (=> (and (handover c) (head h)) (<= (level h) (level c)))
  :using (block-was-checked nothing-checked-beyond-end G6-last tree))

(lemma end-includes-commits ((c Event) (k Event))
  (=> (and (handover c) (commit k)) (extends (block c) (block k)))
  :using (commit-was-head no-head-beyond-end handover-was-head chosen chosen-blocks-agree tree))

(lemma end-extends-genesis ((c Event))
  (=> (handover c) (extends (block c) genesis))
  :using (handover-was-head extends-genesis G6-last tree))

(lemma one-end ((a Event) (b Event))
  (=> (and (handover a) (handover b)) (= (block a) (block b)))
  :using (handover-was-committed end-includes-commits tree))

; ---- A replica cannot recover in an epoch whose certificate existed when it lost its votes.

(lemma recovery-lock-covers-end ((e Event) (c Event))
  (=> (and (recover e) (handover c) (< (time c) (lost-at e))) (extends (lock e) (block c)))
  :using (handover-was-committed correct-sender N6-locked recovery-outranks-past outranks-past A5-certificate
          commit-survives crash-commit-survives tree))

(lemma recovery-lock-was-checked ((e Event))
  (=> (and (recover e) (past-genesis (lock e))) (exists ((p Event)) (and (checks p) (= (block p) (lock e)))))
  :using (A5-certificate certified-was-head validity crash-validity tree))

(lemma no-recovery-after-end ((e Event) (c Event))
  (=> (and (recover e) (handover c)) (>= (time c) (lost-at e)))
  :using (recovery-lock-covers-end recovery-lock-was-checked nothing-checked-beyond-end G6-last G8-end tree))

; ---- The blocks of the epoch, and the checkpoints that they name, lead to its end.

(lemma end-includes-learned ((c Event) (l Event))
  (=> (and (handover c) (learn l)) (extends (block c) (block l)))
  :using (learned-was-committed end-includes-commits end-extends-genesis tree))

(assuming (and sound byzantine))

(lemma end-includes-checkpoint ((c Event) (p Event) (s Block))
  (=> (and (handover c) (checks p) (carries (block p) s)) (and (extends (block c) s) (< (height s) (level p))))
  :using (S4-own-root past-is-settled end-includes-learned end-extends-genesis tree))

(lemma roots-are-settled ((c Event) (b Block) (s Block))
  (=> (and (handover c) (extends (block c) b) (carries b s)) (extends b s))
  :using (old-roots-are-settled end-extends-genesis handover-was-head block-was-checked end-includes-checkpoint tree))
