; The results, for both fault models.

; All blocks that correct replicas mark as committed lie on one chain.
(lemma agreement ((a Event) (b Event))
  (=> (and (learn a) (learn b)) (one-chain (block a) (block b)))
  :using (learned-was-committed byzantine-commits-agree crash-commits-agree tree))

; If a write was acknowledged before a read began, the read returns what a correct replica computed from a state that
; includes the write.
(lemma read-sees-write ((a Event) (d Event))
  (=> (and (write a) (read d) (< (time a) (began d)))
      (exists ((r Event)) (and (response r) (returns d r) (extends (block r) (block a)))))
  :using (write-was-committed result-covers-commit state-contains-commit tree))
