; Commits agree in the crash fault model.

(assuming (and sound (not byzantine)))

(define-fun leads ((e Event)) Bool (or (enter e) (propose e)))

(lemma primary-has-one-chain ((a Event) (b Event))
  (=> (and (leads a) (leads b) (same-view a b)) (one-chain (block a) (block b)))
  :using (one-base proposals-on-one-chain N2-extends-base tree))

(lemma crash-one-chain-per-view ((a Event) (b Event))
  (=> (and (or (head a) (leads a)) (or (head b) (leads b)) (same-view a b)) (one-chain (block a) (block b)))
  :using (primary-has-one-chain crash-head-origin one-base N2-extends-base tree))

(lemma crash-lock-was-adopted ((e Event))
  (=> (and (enter e) (>= (lock-view e) 0))
      (exists ((h Event)) (and (adopts h) (before h e) (= (view h) (lock-view e)) (= (block h) (lock e)))))
  :using (crash-lock-reported crash-lock-origin V5-reports))

(lemma crash-lock-covers-commit ((k Event) (e Event))
  (=> (and (commit k) (enter e) (< (view k) (view e))) (lock-at-least e (view k) (block k)))
  :using (locks-are-reported N6-votes-cover tree))

(lemma crash-lock-of-same-view ((k Event) (e Event))
  (=> (and (commit k) (enter e) (< (view k) (view e)) (= (lock-view e) (view k))) (extends (lock e) (block k)))
  :using (crash-lock-covers-commit crash-lock-was-adopted commit-was-head crash-one-chain-per-view naturals tree))

(lemma crash-commit-survives ((k Event) (e Event))
  (=> (and (commit k) (or (head e) (leads e)) (< (view k) (view e))) (extends (block e) (block k)))
  :induction (time e)
  :using (crash-lock-covers-commit crash-lock-of-same-view crash-lock-was-adopted V4-base-extends-lock
          crash-head-origin N2-extends-base naturals tree))

(lemma crash-commits-agree ((a Event) (b Event))
  (=> (and (commit a) (commit b)) (one-chain (block a) (block b)))
  :using (commit-was-head crash-commit-survives crash-one-chain-per-view tree))

(lemma announced-height-names-block ((a Event) (h Event) (b Block))
  (=> (and (announce a) (adopts h) (same-view h a) (extends (block h) b) (<= (height b) (level a)))
      (exists ((l Event)) (and (learn l) (before l a) (extends (block l) b))))
  :using (crash-announce crash-one-chain-per-view tree))

(lemma crash-base-repeats ((e Event))
  (=> (and (enter e) (distinct (block e) genesis))
      (exists ((h Event)) (and (adopts h) (before h e) (= (block h) (block e)))))
  :using (crash-lock-reported crash-lock-origin V5-reports V4-base-extends-lock tree))

(lemma crash-extends-genesis ((e Event))
  (=> (or (head e) (leads e)) (extends (block e) genesis))
  :induction (time e) :using (crash-base-repeats crash-head-origin N2-extends-base naturals tree))

(lemma crash-validity ((e Event) (b Block))
  (=> (and (or (head e) (leads e)) (extends (block e) b) (past-genesis b))
      (exists ((p Event)) (and (propose p) (= (block p) b))))
  :induction (time e) :using (crash-base-repeats crash-head-origin N2-parent child naturals tree))
