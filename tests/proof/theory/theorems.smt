; The results, for both fault models. X and Y are any two epochs, or the same one.

; All blocks that correct replicas mark as committed lie on one chain.
(lemma agreement ((X Epoch) (a Event) (Y Epoch) (b Event))
  (=> (and (at X (learn a)) (at Y (learn b))) (one-chain (block a) (block b)))
  :using (learned-in-some-epoch all-commits-agree tree))

; If a write was acknowledged before a read began, the read returns what a correct replica computed from a state that
; includes the write.
(lemma read-sees-write ((X Epoch) (a Event) (Y Epoch) (d Event))
  (=> (and (at X (write a)) (at Y (read d)) (< (time a) (began d)))
      (exists ((r Event)) (and (at Y (response r)) (returns d r) (extends (block r) (block a)))))
  :using (write-was-committed result-covers-any-commit result-covers-genesis state-contains-commit tree))

; All replicas and clients that accept a certificate for the end of an epoch get the same last block, and so the same
; next configuration.
(lemma one-successor ((X Epoch) (a Event) (b Event))
  (=> (and (at X (handover a)) (at X (handover b))) (= (block a) (block b)))
  :using (one-end all-epochs-sound))
