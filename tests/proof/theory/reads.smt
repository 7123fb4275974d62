; Every quorum of read responses has a target at or above each earlier commit k. A single voter's response does not
; suffice, because a late NEW-VIEW can lower its target. By then, however, a quorum has locked the block of k.

(assuming sound)

; The quorum of the commit c has locked the block of k, or descendants of it.
(define anchors ((c Event) (k Event))
  (and (commit c) (commit k) (>= (view c) (view k))
       (forall ((m Event)) (=> (cites c m) (extends (lock m) (block k))))))
(define-fun anchored-before ((k Event) (e Event)) Bool (exists ((c Event)) (and (anchors c k) (before c e))))

(lemma anchored-base ((c Event) (k Event) (e Event))
  (=> (and (anchors c k) (enter e) (< (view c) (view e))) (>= (level e) (level k)))
  :using (anchors crash-commit-survives always-safe lock-of-later-view lock-of-same-view V4-base-extends-lock tree))

(lemma anchored-target ((c Event) (k Event) (m Event) (r Event))
  (=> (and (anchors c k) (cites c m) (response r) (same-replica m r) (before c r)) (>= (target r) (level k)))
  :using (anchors anchored-base N6-locked response-keeps-view R2-base response-keeps-lock naturals tree))

(lemma commit-votes-anchor ((k Event))
  (=> (and (commit k) (not (and byzantine (fast k)))) (anchors k k))
  :using (anchors N6-votes-cover))

(assuming (and sound byzantine))

(lemma later-commit-anchors ((c Event) (k Event))
  (=> (and (commit c) (commit k) (< (view k) (view c))) (anchors c k))
  :using (anchors later-locks-extend))

(lemma higher-commit-anchors ((c Event) (k Event))
  (=> (and (commit c) (commit k) (< (level k) (level c)))
      (or (anchors c k) (anchors k k) (and (fast c) (same-view c k))))
  :using (anchors byzantine-commits-agree later-locks-extend N6-votes-cover tree))

(define-fun responds-after-fast ((r Event) (k Event)) Bool
  (and (response r) (correct (replica r)) (commit k) (fast k) (before k r)))

(lemma overtaken-is-anchored ((r Event) (k Event))
  (=> (and (responds-after-fast r k) (same-view r k) (past-genesis (block k)) (overtaken r)) (anchored-before k r))
  :using (overtaken learned-was-committed N6-all-vote higher-commit-anchors tree))

(lemma fast-vote-version ((m Event) (k Event))
  (=> (and (commit k) (fast k) (vote m) (extends (block m) (block k)) (past-genesis (block k)))
      (fast-version (block m)))
  :using (correct-sender N6-version N4-vote-for-head versions-rise tree))

(lemma target-in-same-view ((r Event) (k Event))
  (=> (and (responds-after-fast r k) (<= (view r) (view k))) (or (>= (target r) (level k)) (anchored-before k r)))
  :using (N6-all-vote response-keeps-view response-keeps-vote G7-target fast-vote-version overtaken-is-anchored tree))

(lemma target-in-later-view ((r Event) (k Event))
  (=> (and (responds-after-fast r k) (> (view r) (view k))) (or (>= (target r) (level k)) (anchored-before k r)))
  :using (R2-base only-late-events-drop drops always-safe late later-commit-anchors naturals tree))

(assuming sound)

(lemma low-target-is-anchored ((r Event) (k Event))
  (=> (and (response r) (correct (replica r)) (commit k) (before k r) (< (target r) (level k))) (anchored-before k r))
  :using (commit-votes-anchor target-in-same-view target-in-later-view))

(lemma first-response ((d Event))
  (=> (read d)
      (exists ((x Event)) (and (cites-first d x) (response x) (correct (replica x)) (<= (began d) (time x)))))
  :using (correct-sender first-message cites-first R1-fresh-responses G12-same-epoch))

(lemma anchored-quorum ((d Event) (x Event) (c Event) (k Event))
  (=> (and (read d) (cites-first d x) (commit c) (anchors c k) (before c x))
      (exists ((r Event)) (and (cites d r) (>= (target r) (level k)))))
  :using (cites-first common-sender R1-fresh-responses G12-same-epoch anchored-target))

(lemma quorum-covers-commit ((d Event) (k Event))
  (=> (and (read d) (commit k) (< (time k) (began d)))
      (exists ((r Event)) (and (cites d r) (>= (target r) (level k)))))
  :using (first-response cites-first low-target-is-anchored anchored-quorum anchors))

(lemma result-covers-commit ((d Event) (k Event))
  (=> (and (read d) (commit k) (< (time k) (began d)))
      (exists ((r Event)) (and (response r) (returns d r) (>= (level r) (level k)))))
  :using (quorum-covers-commit R3-accept R1-fresh-responses G12-same-epoch R2-wait w-include-a-correct-replica))
