; Quorum sizes, and what follows from them about the members of one epoch.
; An `Id` names a host, as in the simulator, and is not the replica ID. It survives key rotation and disk loss. A
; replacement machine gets a new `Id`, although it takes over the replica ID.

(define-sort Epoch () Int)
(define-sort Id () Int)
(declare-sort Group 0)
(declare-fun byzantine () Bool)  ; the fault model; false is the crash model
(declare-per-epoch members () Group)
(declare-per-epoch unused-id () Id)  ; the members have lower IDs
; The members that are ever Byzantine while they hold their key for this epoch, or whose key for it ever leaks, even in
; a later epoch or after their removal. A replica that crashes and restarts is correct.
(declare-per-epoch faulty () Group)
(declare-fun in (Id Group) Bool)
(declare-per-epoch count (Group Id) Int)  ; the number of the epoch's members that are in the group and below an ID
(define-fun size ((s Group)) Int (count s unused-id))
(define-fun n () Int (size members))
(define correct ((i Id)) (and (<= 0 i) (< i unused-id) (in i members) (not (in i faulty))))

(axiom counting ((s Group) (k Id))
  (= (count s k)
     (ite (<= k 0) 0 (+ (count s (- k 1)) (ite (and (in (- k 1) s) (in (- k 1) members)) 1 0)))))

(quote "consensus/quorum.h"
  "quorum.f = model == FaultModel::byzantine ? (n - 1) / 3 : (n - 1) / 2;
   quorum.fb = model == FaultModel::byzantine ? quorum.f : 0;
   quorum.q = (n + quorum.fb) / 2 + 1;
   quorum.w = quorum.fb + 1;
   return quorum;")
(define-fun f () Int (ite byzantine (div (- n 1) 3) (div (- n 1) 2)))
(define-fun fb () Int (ite byzantine f 0))
(define-fun q () Int (+ (div (+ n fb) 2) 1))
(define-fun w () Int (+ fb 1))

(premise fault-bound ()
  (and (>= n 1) (ite byzantine (>= n (+ (* 3 (size faulty)) 1)) (= (size faulty) 0))))

(lemma quorum-arithmetic ()
  (=> (>= n 1) (and (> (- (* 2 q) n) fb) (<= q (- n f)) (> (- q fb) fb) (> w fb) (<= w q))))

(lemma count-of-overlap ((a Group) (b Group) (k Id))
  (=> (and (<= k unused-id) (> (+ (count a k) (count b k)) (+ (count members k) (count faulty k))))
      (exists ((i Id)) (and (correct i) (in i a) (in i b))))
  :induction k :using (counting correct))

(lemma count-of-difference ((a Group) (b Group) (k Id))
  (=> (and (<= k unused-id) (> (count a k) (+ (count b k) (count faulty k))))
      (exists ((i Id)) (and (correct i) (in i a) (not (in i b)))))
  :induction k :using (counting correct))

(lemma count-of-correct ((a Group) (k Id))
  (=> (and (<= k unused-id) (> (count a k) (count faulty k))) (exists ((i Id)) (and (correct i) (in i a))))
  :induction k :using (counting correct))

(lemma quorums-intersect ((a Group) (b Group))
  (=> (and (>= (size a) q) (>= (size b) q)) (exists ((i Id)) (and (correct i) (in i a) (in i b))))
  :using (count-of-overlap fault-bound quorum-arithmetic))

(lemma w-include-a-correct-replica ((a Group))
  (=> (>= (size a) w) (exists ((i Id)) (and (correct i) (in i a))))
  :using (count-of-correct fault-bound))

(lemma correct-are-all-but-fb ((a Group) (b Group))
  (=> (< (+ (size b) fb) (size a)) (exists ((i Id)) (and (correct i) (in i a) (not (in i b)))))
  :using (count-of-difference fault-bound))
