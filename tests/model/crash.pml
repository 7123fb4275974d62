/*
 * The rules of the crash fault model (docs/internals/protocol/crash-mode.md), n = 3, q = 2. Safety only; how to run it is said in
 * byzantine.pml, and tests/model/check does it.
 *
 * Bounds:   -DVIEWS=4 -DPERVIEW=1 -DHEIGHT=2
 * Mutants:  -DLEAD_AGAIN        who stopped between NEWVIEW and entering the view may send NEWVIEW again (D3)
 *           -DLOCK_UNCHANGED    V5 leaves the lock alone although the base's vote counts for commits (pitfall 17)
 *           -DLEAD_AFTER_RESTART -DSELECT_BY_HEIGHT -DVOTE_BELOW_PROMISE -DPROMISE_VOLATILE -DLOCK_VOLATILE
 *           -DCOMMIT_ACROSS_VIEWS -DLOCK_DROPPED -DTRUST_HEIGHT_OF_ANY_VIEW
 * -DONLY_AGREEMENT checks no other invariant.
 * -DREACH_PIPELINE and -DREACH_SKIP report a legal state as an error, to show that the search covers it (see is_sought()).
 *
 * Nobody lies. The leader matters: safety rests on its never sending two blocks for one (view, height) or two NEWVIEWs
 * for one view, also across a restart. So PROPOSE and NEWVIEW have two slots a view: the second is for a leader that
 * restarts and leads the same view again. Messages stay for ever and may be used at any time or never; a replica that
 * stopped takes no steps.
 */
#ifndef VIEWS
#define VIEWS 4        /* views 0 .. VIEWS-1 (at most 4) */
#endif
#ifndef PERVIEW
#define PERVIEW 1      /* new blocks on one chain in one view */
#endif
#ifndef HEIGHT
#define HEIGHT 2       /* longest chain (at most 3) */
#endif
#define REPLICAS 3
#define LIVES 2
#define SHIFT 12

/* Blocks: a chain is a number with one hexadecimal digit a block, the newest
 * block last; digit = 4 * view + value.  Value 1: proposed in the leader's first
 * life in that view, 2: in its second.  Genesis is 0.
 * Locks: (view + 1) * 2^SHIFT + chain; the genesis lock (-1, genesis) is 0.
 * NOTHING (-1): not sent. */
byte  promised[REPLICAS], entered[REPLICAS];     /* durable */
short leading[REPLICAS];                         /* durable: highest view led, or -1 */
short lock[REPLICAS];                            /* durable */
byte  again[REPLICAS];                           /* volatile: restarted since `leading` was stored */
byte  may_lead[REPLICAS];                        /* volatile: lowest view it may lead */
short vote[REPLICAS * VIEWS];                    /* head of the last VOTE of a view (prep = com) */
short vc[REPLICAS * VIEWS];                      /* lock in the VC for a view */
short proposed[VIEWS * LIVES];                   /* newest PROPOSE of the view's leader */
short newview[VIEWS * LIVES];                    /* base (as a lock) in its NEWVIEW */
byte  broken;                                    /* number of the first invariant that fails, see check() */

c_code {
  enum { NOTHING = -1, QUORUM = 2 };
  #define AT(r, v) ((r) * VIEWS + (v))
  #define LIFE(v, i) ((v) * LIVES + (i))

  static int leader(int v)         { return v % REPLICAS; }
  static int height(int b)         { int h = 0; for (; b; b >>= 4) h++; return h; }
  static int anc(int x, int y)     { while (y > x) y >>= 4; return x == y; }   /* x ancestor-or-equal of y */
  static int comparable(int x, int y) { return anc(x, y) || anc(y, x); }
  static int base_of(int b, int v) { while (b && ((b & 15) >> 2) == v) b >>= 4; return b; }
  static int lock_of(int v, int b) { return ((v + 1) << SHIFT) | b; }
  static int lock_view(int l)      { return (l >> SHIFT) - 1; }
  static int lock_block(int l)     { return l & ((1 << SHIFT) - 1); }
  static int prep(int r)           { return now.vote[AT(r, now.entered[r])]; }

  static int outranks(int l, int m) {
    int lv = lock_view(l), mv = lock_view(m), lh = height(lock_block(l)), mh = height(lock_block(m));
  #ifdef SELECT_BY_HEIGHT
    return lh > mh || (lh == mh && lv > mv);
  #else
    return lv > mv || (lv == mv && lh > mh);
  #endif
  }

  /* ---- N1, N2.  The leader's own write of the block may still be under way. */
  static int next_block(int r) {
    int v = now.entered[r], i = now.leading[r] == v && now.again[r], last = now.proposed[LIFE(v, i)];
    if (last == NOTHING) last = i ? prep(r) : base_of(prep(r), v);
    return (last << 4) | (v << 2) | (i + 1);
  }
  static int can_propose(int r) {
    int v = now.entered[r], b;
    if (leader(v) != r || now.promised[r] != v) return 0;
  #ifndef LEAD_AFTER_RESTART
    if (v < now.may_lead[r]) return 0;
  #endif
    b = next_block(r);
    return height(b) <= HEIGHT && height(b) - height(base_of(b, v)) <= PERVIEW;
  }
  static void propose(int r) {
    int v = now.entered[r], b = next_block(r);
    if (now.leading[r] != v) { now.leading[r] = v; now.again[r] = 0; }
    now.proposed[LIFE(v, now.again[r])] = b;
  }

  /* ---- N4: accepting is voting and locking */
  static int offered(int r, int i) {                        /* child of the own prep head on the i-th chain */
    int b = now.proposed[LIFE(now.entered[r], i)];
    if (b == NOTHING) return NOTHING;
    for (; b; b >>= 4) if (b >> 4 == prep(r)) return b;
    return NOTHING;
  }
  static int can_accept(int r, int i) {
  #ifndef VOTE_BELOW_PROMISE
    if (now.promised[r] != now.entered[r]) return 0;
  #endif
    return offered(r, i) != NOTHING;
  }
  static void accept_block(int r, int i) {
    int b = offered(r, i);
    now.vote[AT(r, now.entered[r])] = b;
    now.lock[r] = lock_of(now.entered[r], b);
  }

  /* ---- V2 */
  static int  can_vc(int r, int w)  { return w > now.promised[r]; }
  static void send_vc(int r, int w) { now.promised[r] = w; now.vc[AT(r, w)] = now.lock[r]; }

  /* ---- V4: NEWVIEW(w) with the lock of replica s as base: q VCs, none outranks it */
  static int can_send_newview(int w, int s) {
    int r = leader(w), t, k = 0, i = now.leading[r] == w ? now.again[r] : 0;
    if (now.promised[r] != w || now.entered[r] >= w) return 0;
  #ifndef LEAD_AGAIN
    if (w < now.may_lead[r]) return 0;
  #endif
    if (now.newview[LIFE(w, i)] != NOTHING || now.vc[AT(s, w)] == NOTHING) return 0;
    for (t = 0; t < REPLICAS; t++)
      k += now.vc[AT(t, w)] != NOTHING && !outranks(now.vc[AT(t, w)], now.vc[AT(s, w)]);
    return k >= QUORUM;
  }
  static void send_newview(int w, int s) {
    int r = leader(w);
    if (now.leading[r] != w) { now.leading[r] = w; now.again[r] = 0; }
    now.newview[LIFE(w, now.again[r])] = now.vc[AT(s, w)];
  }

  /* ---- V5 */
  static int can_enter(int r, int w, int i) {
    return w > now.entered[r] && w >= now.promised[r] && now.newview[LIFE(w, i)] != NOTHING;
  }
  static void enter(int r, int w, int i) {
    int base = now.newview[LIFE(w, i)];
    now.promised[r] = now.entered[r] = w;
    now.vote[AT(r, w)] = lock_block(base);                  /* re-vote of the base; counts for commits */
  #ifdef LOCK_UNCHANGED
    ;
  #elif defined(LOCK_DROPPED)
    now.lock[r] = outranks(now.lock[r], base) ? 0 : lock_of(w, lock_block(base));
  #else
    now.lock[r] = lock_of(w, lock_block(base));
  #endif
  }

  /* ---- D2, D3: restart.  Only what was stored is left. */
  static int can_restart(int r) {
  #ifdef PROMISE_VOLATILE
    if (now.promised[r] != now.entered[r]) return 1;
  #endif
  #ifdef LOCK_VOLATILE
    if (now.lock[r]) return 1;
  #endif
    return now.leading[r] >= 0 && !(now.again[r] && now.may_lead[r] > now.leading[r]);
  }
  static void restart(int r) {
  #ifdef PROMISE_VOLATILE
    now.promised[r] = now.entered[r];
  #endif
  #ifdef LOCK_VOLATILE
    now.lock[r] = 0;
  #endif
    if (now.leading[r] >= 0) { now.may_lead[r] = now.leading[r] + 1; now.again[r] = 1; }
  }

  /* ---- N6 */
  static int voted(int r, int v, int x) { return now.vote[AT(r, v)] != NOTHING && anc(x, now.vote[AT(r, v)]); }
  static int committed(int v, int x) {
    int r, u, k = 0;
    for (r = 0; r < REPLICAS; r++)
  #ifdef COMMIT_ACROSS_VIEWS
      for (u = 0; u < VIEWS; u++) if (voted(r, u, x)) { k++; break; }
  #else
      k += voted(r, v, x);
  #endif
    (void)u; (void)v;
    return k >= QUORUM;
  }
  static int commit_of(int r, int v) {                      /* highest committed prefix of r's head of view v */
    int x = now.vote[AT(r, v)];
    if (x == NOTHING) return NOTHING;
    for (;; x >>= 4) {
      if (committed(v, x)) return x;
      if (x == 0) return NOTHING;
    }
  }

  static int is_sought(void) {
    int r, proposed = height(now.proposed[LIFE(0, 0)] == NOTHING ? 0 : now.proposed[LIFE(0, 0)]), left = 0, done = 0;
  #ifdef REACH_PIPELINE                                      /* PERVIEW blocks are in flight, and none has a vote */
    for (r = 0; r < REPLICAS; r++) done += now.vote[AT(r, 0)] != 0;
    return proposed == PERVIEW && !done;
  #elif defined(REACH_SKIP)          /* a quorum has moved through view 1 without its NEWVIEW, and commits in view 2 */
    for (r = 0; r < REPLICAS; r++) {
      left += now.vc[AT(r, 1)] != NOTHING && now.promised[r] == 2;
      done += commit_of(r, 2) > 0;
    }
    return left >= QUORUM && done && now.newview[LIFE(1, 0)] == NOTHING;
  #else
    return 0;
  #endif
  }

  static int check(void) {
    int r, s, u, v, b, c, x;
    if (is_sought()) return 7;
    for (v = 0; v < VIEWS; v++) for (r = 0; r < REPLICAS; r++) {
      if ((b = commit_of(r, v)) == NOTHING) continue;
      for (u = 0; u < VIEWS; u++) for (s = 0; s < REPLICAS; s++)
        if ((c = commit_of(s, u)) != NOTHING && !comparable(b, c)) return 1;                       /* 1 Agreement */
    }
  #ifdef ONLY_AGREEMENT
    return 0;
  #endif
    for (v = 0; v < VIEWS; v++) for (r = 0; r < REPLICAS; r++) {
      if ((b = commit_of(r, v)) == NOTHING) continue;
      for (u = v; u < VIEWS; u++) for (s = 0; s < REPLICAS; s++)                                   /* 2 Lemma 2 */
        if ((x = now.vote[AT(s, u)]) != NOTHING && (u > v || height(x) >= height(b)) && !anc(b, x)) return 2;
      if (!anc(b, prep(r))) return 3;                                                              /* 3 Read rule R2 */
      for (s = 0; s < REPLICAS; s++) {               /* rule 8c: committed_h of view v is trusted in view v */
  #ifndef TRUST_HEIGHT_OF_ANY_VIEW
        if (now.entered[s] < v) continue;
  #endif
        for (x = b; x; x >>= 4) if (height(x) <= height(prep(s)) && !anc(x, prep(s))) return 4;
      }
    }
    for (v = 0; v < VIEWS; v++) if (now.newview[LIFE(v, 1)] != NOTHING) return 5;                  /* 5 E7, D3 */
    for (v = 0; v < VIEWS; v++) if (now.proposed[LIFE(v, 1)] != NOTHING) return 6;                 /* 6 E1, D3 */
    return 0;
  }

  extern int readtrail;                                     /* of pan.c */
  static void step_done(const char *what, int r, int a) {
    int s, v;
    now.broken = check();
    for (v = 0; v < VIEWS; v++) {                           /* VCs and NEWVIEWs that all have passed matter no more */
      for (s = 0; s < REPLICAS && now.entered[s] >= v; s++) ;
      if (s == REPLICAS) for (s = 0; s < REPLICAS; s++) now.vc[AT(s, v)] = NOTHING;
    }
    if (!readtrail) return;
    printf("R%d %s %x;", r, what, a);
    for (s = 0; s < REPLICAS; s++) {
      printf("  R%d p%d e%d lock(%d,%x)", s, now.promised[s], now.entered[s], lock_view(now.lock[s]), lock_block(now.lock[s]));
      for (v = 0; v < VIEWS; v++) {
        if (now.vote[AT(s, v)] != NOTHING) printf(" vote@%d=%x", v, now.vote[AT(s, v)]);
        if (now.vc[AT(s, v)] != NOTHING) printf(" VC%d(%d,%x)", v, lock_view(now.vc[AT(s, v)]), lock_block(now.vc[AT(s, v)]));
      }
    }
    printf("\n");
  }
}

#define BLOCK(r)       :: d_step { c_expr { can_propose (r) } -> c_code { propose(r); step_done("proposes", r, now.proposed[LIFE(now.entered[r], now.again[r])]); } }
#define ACCEPT(r, i)   :: d_step { c_expr { can_accept (r, i) } -> c_code { accept_block(r, i); step_done("accepts and votes", r, prep(r)); } }
#define PROMISE(r, w)  :: d_step { c_expr { can_vc (r, w) } -> c_code { send_vc(r, w); step_done("sends VC", r, w); } }
#define NEWVIEW(w, s)  :: d_step { c_expr { can_send_newview (w, s) } -> c_code { send_newview(w, s); step_done("sends NEWVIEW", leader(w), w); } }
#define ENTER(r, w, i) :: d_step { c_expr { can_enter (r, w, i) } -> c_code { enter(r, w, i); step_done("accepts NEWVIEW", r, w); } }
#define RESTART(r)     :: d_step { c_expr { can_restart (r) } -> c_code { restart(r); step_done("restarts", r, 0); } }

#define VIEW(w)  PROMISE(0, w) PROMISE(1, w) PROMISE(2, w) NEWVIEW(w, 0) NEWVIEW(w, 1) NEWVIEW(w, 2) \
                 ENTER(0, w, 0) ENTER(1, w, 0) ENTER(2, w, 0) ENTER(0, w, 1) ENTER(1, w, 1) ENTER(2, w, 1)
#define REPLICA(r) BLOCK(r) ACCEPT(r, 0) ACCEPT(r, 1) RESTART(r)

init {
  c_code {
    int i;
    for (i = 0; i < REPLICAS * VIEWS; i++) now.vote[i] = now.vc[i] = NOTHING;
    for (i = 0; i < LIVES * VIEWS; i++) now.proposed[i] = now.newview[i] = NOTHING;
    for (i = 0; i < REPLICAS; i++) { now.vote[AT(i, 0)] = 0; now.leading[i] = -1; }
  };
end:
  do
  :: broken -> assert(broken == 0)
  REPLICA(0) REPLICA(1) REPLICA(2)
  VIEW(1)
#if VIEWS > 2
  VIEW(2)
#endif
#if VIEWS > 3
  VIEW(3)
#endif
  od
}
