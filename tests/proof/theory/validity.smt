; Where blocks come from: votes committed every learned block, and a correct replica checked every adopted one.

(assuming (and sound byzantine))

(lemma certified-was-head ((p Event))
  (=> (certificate p) (exists ((h Event)) (and (head h) (before h p) (same-view h p) (extends (block h) (block p)))))
  :using (correct-sender cert-path N4-vote-for-head))

(lemma raised-base-was-reported ((e Event))
  (=> (and (enter e) (distinct (block e) (lock e)))
      (exists ((r Event)) (and (cites e r) (correct (replica r)) (extends (block r) (block e)))))
  :using (V4-raise-supported V4-count quorum-size quorum-arithmetic fault-bound w-include-a-correct-replica))

(lemma base-was-head ((e Event))
  (=> (and (enter e) (distinct (block e) genesis))
      (exists ((h Event)) (and (head h) (before h e) (< (view h) (view e)) (extends (block h) (block e)))))
  :using (raised-base-was-reported V5-reports V2-reports-head V5-certificate V5-lock-view certified-was-head))

(define holds ((e Event) (b Block)) (and (or (head e) (learn e)) (extends (block e) b) (not (extends genesis b))))
(define accepted-by ((e Event) (b Block)) (exists ((p Event)) (and (checks p) (= (block p) b) (not (before e p)))))

(lemma head-inherits ((h Event) (b Block))
  (=> (and (head h) (holds h b)) (or (accepted-by h b) (exists ((p Event)) (and (before p h) (holds p b)))))
  :using (holds accepted-by V5-head-origin N3-parent child base-was-head tree))

(lemma learned-block-inherits ((l Event) (b Block))
  (=> (and (learn l) (not (installs l)) (holds l b)) (exists ((p Event)) (and (before p l) (holds p b))))
  :using (holds N10-commit-origin commit-was-head tree))

(lemma checkpoint-was-learned ((p Event) (s Block) (e Event))
  (=> (and (checks p) (carries (block p) s) (takes-part e) (not (extends genesis s)))
      (exists ((l Event)) (and (learn l) (before l p) (extends (block l) s))))
  :using (S4-own-root past-is-settled tree))

(lemma carrier-was-head ((l Event))
  (=> (and (learn l) (installs l) (not (extends genesis (block l))))
      (exists ((h Event) (b Block))
        (and (head h) (before h l) (extends (block h) b) (carries b (block l)) (not (extends genesis b)))))
  :using (S6-certified commit-was-head old-roots-are-settled tree))

(lemma installed-state-was-learned ((l Event))
  (=> (and (learn l) (installs l) (not (extends genesis (block l)))
           (forall ((h Event) (b Block)) (=> (and (before h l) (holds h b)) (accepted-by h b))))
      (exists ((k Event)) (and (learn k) (before k l) (extends (block k) (block l)))))
  :using (carrier-was-head holds accepted-by checkpoint-was-learned))

(lemma installed-block-inherits ((l Event) (a Block))
  (=> (and (learn l) (installs l) (holds l a)
           (forall ((h Event) (b Block)) (=> (and (before h l) (holds h b)) (accepted-by h b))))
      (exists ((p Event)) (and (before p l) (holds p a))))
  :using (installed-state-was-learned holds tree))

(lemma accepted-earlier ((a Event) (e Event) (b Block))
  (=> (and (accepted-by a b) (before a e)) (accepted-by e b))
  :using (accepted-by))

(lemma held-was-accepted ((e Event) (b Block))
  (=> (holds e b) (accepted-by e b))
  :induction (time e)
  :using (holds head-inherits learned-block-inherits installed-block-inherits accepted-earlier naturals))

(lemma validity ((h Event) (b Block))
  (=> (and (head h) (extends (block h) b) (past-genesis b))
      (exists ((p Event)) (and (head p) (by-proposal p) (= (block p) b) (not (before h p)))))
  :using (held-was-accepted holds accepted-by tree))

(assuming sound)

(lemma learned-from-earlier ((l Event))
  (=> (and (learn l) (not (extends genesis (block l))))
      (exists ((k Event)) (and (or (commit k) (learn k)) (before k l) (extends (block k) (block l)))))
  :using (N10-commit-origin announced-height-names-block installed-state-was-learned held-was-accepted))

(lemma learned-was-committed ((l Event))
  (=> (and (learn l) (not (extends genesis (block l))))
      (exists ((k Event)) (and (commit k) (before k l) (extends (block k) (block l)))))
  :induction (time l) :using (learned-from-earlier naturals tree))

; The executed block of N3-window is above genesis, so no earlier epoch has learned it. The event e shows that this
; epoch has begun.
(lemma executed-was-learned-here ((h Event) (e Event))
  (=> (and (checks h) (takes-part e) (> (level h) (+ (height genesis) W)))
      (and (<= (level h) (+ (height (executed h)) W))
           (exists ((l Event)) (and (learn l) (own-earlier l h) (extends (block l) (executed h))))))
  :using (N3-window past-is-settled tree))

(assuming (and sound byzantine))

(lemma learned-was-head ((l Event))
  (=> (and (learn l) (past-genesis (block l)))
      (exists ((h Event)) (and (head h) (before h l) (extends (block h) (block l)))))
  :using (learned-was-committed commit-was-head tree))

(lemma learned-was-accepted ((l Event))
  (=> (and (learn l) (past-genesis (block l)))
      (exists ((p Event)) (and (head p) (before p l) (= (block p) (block l)) (= (view p) (proposed-in (block l))))))
  :using (learned-was-head validity N3-view))

(lemma head-repeats ((h Event))
  (=> (and (head h) (not (initial h)) (not (by-proposal h)))
      (exists ((p Event)) (and (adopts p) (before p h) (same-view p h) (= (block p) (block h)))))
  :using (V5-head-origin learned-was-accepted))

(lemma head-continues-view ((h Event))
  (=> (and (head h) (> (view h) 0))
      (exists ((p Event)) (and (adopts p) (before p h) (same-view p h) (extends (block h) (block p)))))
  :using (head-repeats N3-parent child tree))

(lemma base-extends-genesis ((e Event))
  (=> (and (enter e) (distinct (lock e) genesis))
      (exists ((h Event)) (and (head h) (before h e) (extends (block h) (lock e)) (past-genesis (lock e)))))
  :using (V5-certificate certified-was-head cert-epoch))

(lemma byzantine-extends-genesis ((h Event))
  (=> (adopts h) (extends (block h) genesis))
  :induction (time h) :using (head-repeats base-extends-genesis V4-base-extends-lock N3-parent child naturals tree))

(lemma no-block-of-later-view ((h Event) (b Block))
  (=> (and (adopts h) (extends (block h) b) (past-genesis b)) (<= (proposed-in b) (view h)))
  :induction (time h) :using (head-repeats base-was-head N3-parent N3-view child naturals tree))

(lemma version-of-parent ((h Event) (b Block))
  (=> (and (head h) (extends (block h) b) (past-genesis b))
      (exists ((a Block)) (and (child b a) (=> (fast-version a) (fast-version b)))))
  :using (validity N3-parent N3-version))

(lemma versions-rise ((h Event) (a Block) (b Block))
  (=> (and (head h) (extends (block h) b) (extends b a) (past-genesis a) (fast-version a)) (fast-version b))
  :induction (height b) :using (version-of-parent child tree))

(lemma head-near-commit ((h Event) (e Event))
  (=> (and (head h) (takes-part e) (> (level h) (+ (height genesis) W)))
      (exists ((c Event)) (and (commit c) (before c h) (<= (level h) (+ (level c) W)))))
  :using (validity executed-was-learned-here learned-was-committed window tree))
