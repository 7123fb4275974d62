; Commits agree in the Byzantine fault model. The main lemma, commit-survives, is an induction over time and not over
; views, because a late report makes a view depend on later ones. In all lemmas, k is the commit that must survive.

(assuming (and sound byzantine))

(lemma one-chain-per-view ((a Event) (b Event))
  (=> (and (or (certificate a) (commit a)) (or (certificate b) (commit b)) (same-view a b))
      (one-chain (block a) (block b)))
  :using (common-sender cert-path N6-locked commit-votes-extend votes-on-one-chain tree))

; The claim of commit-survives, for the certificates before e.
(define safe-until ((e Event))
  (forall ((p Event) (k Event))
    (=> (and (certificate p) (before p e) (commit k) (< (view k) (view p))) (extends (block p) (block k)))))

; The view of e, or a later one, has already committed a block.
(define late ((e Event)) (exists ((c Event)) (and (commit c) (before c e) (>= (view c) (view e)))))

(define-fun starts-after ((e Event) (k Event)) Bool (and (enter e) (commit k) (< (view k) (view e))))

; ---- The highest lock

(lemma lock-of-later-view ((e Event) (k Event))
  (=> (and (enter e) (commit k) (safe-until e) (> (lock-view e) (view k))) (extends (lock e) (block k)))
  :using (V5-certificate safe-until naturals))

(lemma lock-of-same-view ((e Event) (k Event))
  (=> (and (starts-after e k) (<= (lock-view e) (view k)))
      (and (= (lock-view e) (view k)) (one-chain (lock e) (block k))
           (exists ((m Event)) (and (cites k m) (extends (lock e) (lock m))))))
  :using (locks-are-reported V5-certificate N6-locked N5-certificate one-chain-per-view naturals tree))

(lemma commit-lock-past-genesis ((k Event) (m Event))
  (=> (and (commit k) (cites k m)) (past-genesis (lock m)))
  :using (N6-locked N5-certificate cert-epoch))

(lemma lock-version ((e Event) (b Block))
  (=> (and (enter e) (>= (lock-view e) 0) (extends (lock e) b) (past-genesis b) (fast-version b))
      (fast-version (lock e)))
  :using (V5-certificate certified-was-head versions-rise))

(lemma only-fast-commits-exceed-lock ((e Event) (k Event))
  (=> (and (starts-after e k) (safe-until e) (not (extends (lock e) (block k))))
      (and (fast k) (= (lock-view e) (view k)) (above (block k) (lock e)) (fast-version (lock e))))
  :using (lock-of-later-view lock-of-same-view N6-votes-cover N6-version lock-version commit-lock-past-genesis
          naturals tree))

; ---- The limit of 2W

(lemma commit-near-lock ((e Event) (k Event))
  (=> (and (starts-after e k) (safe-until e)) (<= (level k) (+ (height (lock e)) W)))
  :using (lock-of-later-view lock-of-same-view N6-votes-cover N6-lock-near window tree))

(lemma report-within-2W ((e Event) (r Event))
  (=> (and (enter e) (cites e r) (safe-until e) (not (late e))) (<= (level r) (+ (height (lock e)) (* 2 W))))
  :using (V5-reports V2-reports-head head-near-commit commit-near-lock base-extends-genesis late window tree))

; ---- The base

(define all-report ((e Event) (k Event))
  (forall ((r Event))
    (=> (and (cites e r) (correct (replica r))) (and (>= (head-view r) (view k)) (extends (block r) (block k))))))

(lemma reports-give-support ((e Event) (k Event) (i Id))
  (=> (and (enter e) (safe-until e) (not (late e)) (all-report e k) (= (lock-view e) (view k))
           (above (block k) (lock e)) (correct i) (in i (senders e)))
      (in i (supporters e (block k))))
  :using (all-report report-within-2W V4-count authentic))

(lemma base-is-high-enough ((e Event) (k Event))
  (=> (and (starts-after e k) (safe-until e) (not (late e)) (all-report e k) (not (extends (lock e) (block k))))
      (>= (level e) (level k)))
  :using (only-fast-commits-exceed-lock reports-give-support correct-are-all-but-fb V4-fast naturals))

(lemma base-is-raised ((e Event) (k Event))
  (=> (and (starts-after e k) (safe-until e) (not (late e)) (all-report e k)) (extends (block e) (block k)))
  :using (only-fast-commits-exceed-lock base-is-high-enough raised-base-was-reported all-report V4-base-extends-lock
          tree))

(lemma fast-commit-is-reported ((r Event) (k Event))
  (=> (and (report r) (correct (replica r)) (commit k) (fast k) (< (view k) (view r)))
      (or (> (head-view r) (view k)) (and (= (head-view r) (view k)) (extends (block r) (block k)))))
  :using (N6-all-vote promise-holds last-vote-is-reported tree))

(lemma lateness-spreads ((e Event) (h Event))
  (=> (and (enter e) (late h) (before h e) (> (view h) (lock-view e))) (late e))
  :using (late locks-are-reported))

; The head or base e drops the block of k, and is not late.
(define drops ((e Event) (k Event))
  (and (adopts e) (commit k) (< (view k) (view e)) (safe-until e) (not (late e)) (not (extends (block e) (block k)))))

(lemma safe-earlier ((a Event) (b Event))
  (=> (and (safe-until b) (before a b)) (safe-until a))
  :using (safe-until))

(lemma dropping-base-lacks-report ((e Event) (k Event))
  (=> (and (enter e) (drops e k)) (and (fast k) (= (lock-view e) (view k)) (not (all-report e k))))
  :using (drops base-is-raised only-fast-commits-exceed-lock V4-base-extends-lock tree))

(lemma base-does-not-drop-first ((e Event) (k Event))
  (=> (and (enter e) (drops e k)) (exists ((h Event)) (and (before h e) (drops h k))))
  :using (drops dropping-base-lacks-report all-report V5-reports fast-commit-is-reported V2-reports-head
          lateness-spreads safe-earlier))

(lemma head-does-not-drop-first ((e Event) (k Event))
  (=> (and (head e) (drops e k)) (exists ((h Event)) (and (before h e) (drops h k))))
  :using (drops head-continues-view late safe-earlier naturals tree))

(lemma only-late-events-drop ((e Event) (k Event))
  (not (drops e k))
  :induction (time e) :using (drops base-does-not-drop-first head-does-not-drop-first naturals))

; ---- Certificates. If even the first correct vote is late, another voter has already locked a block in this view.

(lemma timely-vote-extends ((m Event) (k Event))
  (=> (and (vote m) (commit k) (< (view k) (view m)) (safe-until m) (not (late m))) (extends (block m) (block k)))
  :using (N4-vote-for-head only-late-events-drop drops late safe-earlier))

(lemma view-was-entered ((h Event))
  (=> (and (head h) (> (view h) 0)) (exists ((e Event)) (and (enter e) (before e h) (same-view e h))))
  :induction (time h) :using (head-continues-view naturals))

(lemma first-vote-precedes-later-views ((p Event) (x Event) (e Event))
  (=> (and (certificate p) (cites-first p x) (enter e) (< (view p) (view e))) (before x e))
  :using (cites-first common-sender cert-path V5-reports promise-holds))

(lemma first-vote-precedes-later-commits ((p Event) (x Event) (c Event))
  (=> (and (certificate p) (cites-first p x) (commit c) (< (view p) (view c))) (before x c))
  :using (commit-was-head view-was-entered first-vote-precedes-later-views naturals))

(lemma late-certificate-has-locked-voter ((p Event) (x Event))
  (=> (and (certificate p) (cites-first p x) (late x))
      (exists ((m Event) (l Event)) (and (cites p m) (vote l) (has-commit l) (own-earlier l m) (same-view l m))))
  :using (cites-first late common-sender cert-path N6-locked first-vote-precedes-later-commits))

(lemma locked-voter-extends ((m Event) (l Event) (k Event))
  (=> (and (vote m) (vote l) (has-commit l) (own-earlier l m) (same-view l m) (safe-until m)
           (commit k) (< (view k) (view m)))
      (extends (block m) (block k)))
  :using (N5-certificate N5-lock-accepted votes-on-one-chain safe-until tree))

(lemma some-certified-vote-extends ((p Event) (k Event))
  (=> (and (certificate p) (commit k) (< (view k) (view p)) (safe-until p))
      (exists ((m Event)) (and (cites p m) (extends (block m) (block k)))))
  :using (correct-sender first-message cites-first cert-path safe-earlier timely-vote-extends
          late-certificate-has-locked-voter locked-voter-extends))

(lemma certificate-not-below-commit ((p Event) (m Event) (k Event))
  (=> (and (certificate p) (cites p m) (commit k) (< (view k) (view p)) (extends (block m) (block k)))
      (extends (block p) (block k)))
  :using (cert-path cert-base cert-epoch commit-was-head no-block-of-later-view tree))

(lemma commit-survives ((p Event) (k Event))
  (=> (and (certificate p) (commit k) (< (view k) (view p))) (extends (block p) (block k)))
  :induction (time p) :using (some-certified-vote-extends certificate-not-below-commit safe-until naturals))

(lemma always-safe ((e Event))
  (safe-until e)
  :using (commit-survives safe-until))

(lemma later-locks-extend ((c Event) (m Event) (k Event))
  (=> (and (commit c) (cites c m) (commit k) (< (view k) (view c))) (extends (lock m) (block k)))
  :using (N6-locked N5-certificate commit-survives))

(lemma byzantine-commits-agree ((a Event) (b Event))
  (=> (and (commit a) (commit b)) (one-chain (block a) (block b)))
  :using (one-chain-per-view correct-sender later-locks-extend N6-locked N5-lock-accepted commit-votes-extend tree))
