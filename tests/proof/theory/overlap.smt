; What the intersection of quorums means for events, in both fault models.

(assuming sound)

(lemma common-sender ((a Event) (b Event))
  (=> (and (needs-quorum a) (needs-quorum b))
      (exists ((x Event) (y Event)) (and (cites a x) (cites b y) (same-replica x y) (correct (replica x)))))
  :using (quorum-size quorums-intersect authentic))

(lemma correct-sender ((e Event))
  (=> (needs-quorum e) (exists ((m Event)) (and (cites e m) (correct (replica m)))))
  :using (common-sender))

(define cites-first ((e Event) (m Event))
  (and (cites e m) (forall ((x Event)) (=> (cites e x) (not (before x m))))))

(lemma first-message ((e Event) (m Event))
  (=> (cites e m) (exists ((x Event)) (cites-first e x)))
  :induction (time m) :using (cites-first naturals))

(lemma locks-are-reported ((k Event) (e Event))
  (=> (and (commit k) (enter e) (< (view k) (view e)))
      (exists ((m Event)) (and (cites k m) (lock-at-least e (view k) (lock m)))))
  :using (common-sender N6-locked V5-reports promise-holds lock-is-reported V4-highest-lock))

(lemma commit-votes-extend ((k Event) (m Event))
  (=> (and (commit k) (cites k m)) (extends (block m) (block k)))
  :using (N6-locked N6-votes-cover N5-lock-accepted tree))

(lemma commit-was-head ((k Event))
  (=> (commit k) (exists ((h Event)) (and (head h) (before h k) (same-view h k) (extends (block h) (block k)))))
  :using (correct-sender N6-locked commit-votes-extend N4-vote-for-head))
