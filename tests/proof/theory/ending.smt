; An epoch has one last block, which includes all of its commits, and no read in it succeeds after that block's commit.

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

(lemma executed-is-chosen ((p Event))
  (=> (and (checks p) (> (level p) (+ (height genesis) W)))
      (and (chosen (executed p)) (<= (level p) (+ (height (executed p)) W))))
  :using (N3-window learned-was-committed chosen tree))

(lemma decision-limits-heads ((d Block) (h Event))
  (=> (and (decides d) (chosen d) (past-genesis d) (head h)) (<= (level h) (+ (height d) W)))
  :using (block-was-checked executed-is-chosen chosen-blocks-agree G5-end window tree))

(lemma handover-was-committed ((c Event))
  (=> (handover c) (exists ((k Event)) (and (commit k) (before k c) (extends (block k) (block c)))))
  :using (G6-committed G6-last learned-was-committed tree))

(lemma handover-was-head ((c Event))
  (=> (handover c) (and (chosen (block c)) (exists ((h Event)) (and (head h) (extends (block h) (block c))))))
  :using (handover-was-committed commit-was-head chosen tree))

(lemma handover-follows-decision ((c Event))
  (=> (handover c) (exists ((d Block)) (and (decides d) (chosen d) (past-genesis d) (= (level c) (+ (height d) W)))))
  :using (handover-was-head G6-last block-was-checked G5-last-flag executed-is-chosen chosen tree))

(lemma no-head-beyond-end ((c Event) (h Event))
  (=> (and (handover c) (head h)) (<= (level h) (level c)))
  :using (handover-follows-decision decision-limits-heads))

(lemma end-includes-commits ((c Event) (k Event))
  (=> (and (handover c) (commit k)) (extends (block c) (block k)))
  :using (commit-was-head no-head-beyond-end handover-was-head chosen chosen-blocks-agree tree))

(lemma end-extends-genesis ((c Event))
  (=> (handover c) (extends (block c) genesis))
  :using (handover-was-head extends-genesis G6-last tree))

(lemma one-end ((a Event) (b Event))
  (=> (and (handover a) (handover b)) (= (block a) (block b)))
  :using (handover-was-committed end-includes-commits tree))
