; The premises bind a replica only to what it has signed since it last lost its votes. This file shows that a replica
; that has recovered keeps to everything that it signed before, however many replicas lose their votes, and how often.

(assuming sound)

(lemma authentic ((e Event) (i Id))
  (really-sent e i)
  :using (authentic-messages G10-old-keys))

(lemma responders-meet-quorum ((c Event) (g Group))
  (=> (and (recover c) (>= (size g) q)) (exists ((m Event)) (and (cites c m) (correct (replica m)) (in (replica m) g))))
  :using (A3-quorum count-of-overlap fault-bound authentic))

(lemma recovery-cites-response ((c Event))
  (=> (recover c) (exists ((m Event)) (cites c m)))
  :using (A3-quorum quorum-arithmetic fault-bound w-include-a-correct-replica authentic))

(lemma responder-had-moved ((c Event) (a Event))
  (=> (and (recover c) (signs a) (> (view a) 1))
      (exists ((m Event) (r Event))
        (and (cites c m) (report r) (same-replica r m) (before r a) (>= (view r) (- (view a) 1)))))
  :using (V1-one-step responders-meet-quorum))

; The lock of the recovery c is from a view above all that any correct replica signed before the loss.
(define outranks-past ((c Event))
  (forall ((a Event)) (=> (and (signs a) (< (time a) (lost-at c))) (< (view a) (lock-view c)))))

(lemma response-covers-report ((m Event) (r Event))
  (=> (and (recover-ack m) (report r) (own-earlier r m)
           (forall ((c Event)) (=> (and (recover c) (before c m)) (outranks-past c))))
      (>= (view m) (- (view r) 1)))
  :using (A3-recent lives recovers-here outranks-past A5-resume))

(lemma recovery-step ((c Event) (a Event))
  (=> (and (recover c) (signs a) (< (time a) (lost-at c))
           (forall ((x Event)) (=> (and (recover x) (before x c)) (outranks-past x))))
      (< (view a) (lock-view c)))
  :using (recovery-cites-response responder-had-moved response-covers-report A3-fresh A5-lock naturals))

(lemma recovery-outranks-past ((c Event))
  (=> (recover c) (outranks-past c))
  :induction (time c) :using (recovery-step outranks-past naturals))

(lemma later-life-has-later-view ((a Event) (e Event))
  (=> (and (signs a) (acts e) (same-replica a e) (not (before e a)) (not (same-life a e)))
      (and (before a e) (< (view a) (view e))
           (=> (report e) (and (< (view a) (lock-view e)) (=> byzantine (< (view a) (head-view e)))))))
  :using (lives recovers-here recovery-outranks-past outranks-past A5-resume A5-keeps-lock))

(lemma one-life-per-view ((a Event) (b Event))
  (=> (and (signs a) (acts b) (same-replica a b) (same-view a b) (or (signs b) (before a b))) (same-life a b))
  :using (later-life-has-later-view))

; ---- The premises that mention lives, without that condition

(lemma promise-holds ((r Event) (m Event))
  (=> (and (report r) (vote m) (same-replica m r) (< (view m) (view r))) (before m r))
  :using (V2-promise later-life-has-later-view))

(lemma lock-is-reported ((r Event) (m Event))
  (=> (and (report r) (vote m) (has-commit m) (own-earlier m r)) (lock-at-least r (view m) (lock m)))
  :using (V2-lock later-life-has-later-view))

(lemma response-keeps-view ((r Event) (m Event))
  (=> (and (response r) (vote m) (own-earlier m r)) (<= (view m) (view r)))
  :using (R2-view later-life-has-later-view))

(lemma response-keeps-lock ((r Event) (m Event))
  (=> (and (response r) (vote m) (has-commit m) (own-earlier m r) (same-view m r)) (>= (target r) (height (lock m))))
  :using (R2-lock one-life-per-view))

(assuming (and sound byzantine))

(lemma votes-on-one-chain ((a Event) (b Event))
  (=> (and (vote a) (vote b) (same-replica a b) (same-view a b) (not (before b a))) (extends (block b) (block a)))
  :using (N3-one-chain one-life-per-view))

(lemma last-vote-is-reported ((r Event) (m Event))
  (=> (and (report r) (vote m) (own-earlier m r))
      (or (> (head-view r) (view m)) (and (= (head-view r) (view m)) (extends (block r) (block m)))))
  :using (V2-last-vote later-life-has-later-view))

(lemma response-keeps-vote ((r Event) (m Event))
  (=> (and (response r) (vote m) (own-earlier m r) (same-view m r) (fast-version (block m)))
      (or (>= (target r) (level m)) (overtaken r)))
  :using (R2-vote one-life-per-view))

(assuming (and sound (not byzantine)))

(lemma one-base ((a Event) (b Event))
  (=> (and (enter a) (enter b) (same-view a b)) (and (> (view a) 0) (= (block a) (block b))))
  :using (D3-one-base one-life-per-view))

(lemma proposals-on-one-chain ((a Event) (b Event))
  (=> (and (propose a) (propose b) (same-view a b)) (one-chain (block a) (block b)))
  :using (D3-one-chain one-life-per-view))
