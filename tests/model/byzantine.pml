/*
 * The safety rules of the byzantine fault model: the N, V and D rules of docs/internals/protocol.md, and the read rule
 * R2. Rule names are those of the protocol. The main properties (see check()):
 *  - Agreement: no two blocks are committed at one height.
 *  - Validity: every committed block was accepted as a proposal (N3) by a correct replica.
 *
 *   tests/model/check               every run with the result that it must have
 *   spin -a [-DNAME ...] byzantine.pml
 *   gcc -O3 -DSAFETY -DNOREDUCE -DMEMLIM=16000 [-DNAME ... as above] -o pan pan.c
 *   ./pan -m10000 -w27              "errors: 0", and neither "Search not completed" nor "reached -DMEMLIM bound"
 *   ./pan -r byzantine.pml.trail | grep ^R      after an error: the schedule (the shortest one with -DBFS for gcc)
 *
 * Bounds:  -DVIEWS=3 -DPERVIEW=2 -DHEIGHT=2 -DVALUES=2
 * Mutants: -DANY_ANCESTOR (pitfall 16, see covers())
 *          -DCOMMIT_ACROSS_VIEWS -DSELECT_BY_HEIGHT -DDUPLICATE_VC -DLOCK_VOLATILE -DPROMISE_VOLATILE
 *          -DVOTE_BELOW_PROMISE -DNEWVIEW_BELOW_PROMISE -DNO_PATH_CHECK -DLOCK_DROPPED
 *          -DGENESIS_ANY_BASE (a NEWVIEW on the genesis lock may name any base)
 * Safe variant: -DLOCK_REPLACED (a NEWVIEW with a lower base replaces the lock)
 * -DONLY_AGREEMENT and -DONLY_VALIDITY check no other invariant, so that a mutant must break that very property.
 * -DREACH_PIPELINE and -DREACH_SKIP report a legal state as an error, to show that the search covers it (see is_sought()).
 * Fast commits (N6, V4): -DFAST; with it also
 *          -DLATE_BASE         a view may be entered without the base's body: the last vote is then an older view's
 *          -DAFTER_FAST        the search begins behind a fast commit (for larger bounds)
 *          -DMIXED             blocks name their rules (a chain with a block of value 2 knows fast commits), and both
 *                              rules for the base are in force
 * Mutants of it: -DFAST_CERTS_ONLY       a new view looks at certificates only
 *          -DFAST_NEWEST_ONLY      ... counts no last vote of an older view than the newest among them
 *          -DFAST_ONE_REPORT       ... raises its base to a block that a single VC reports
 *          -DFAST_ANY_LOCK         a fast commit needs no quorum that locked in its view
 *          -DFAST_OLD_LOCK         (MIXED) ... of blocks by whatever rules
 *          -DREAD_AT_LOCK          reads wait for the lock, not for the last vote
 *
 * n = 4, q = 3. What is left out, and why nothing is lost by it:
 *  - Primaries. Each view behaves as if its primary were faulty: a correct replica may be offered any block on its own
 *    prep head and a NEWVIEW with any base, two replicas different ones. So correct replicas are interchangeable.
 *  - The Byzantine replica's messages. It can sign every vote, so it is counted in every quorum. Its VC reports any
 *    block as its last vote, and any lock for which a certificate can be built from votes that were really sent.
 *  - Delivery. Votes and VCs stay for ever, and anyone may use any of them at any time or never.
 *  - Knowledge of commits. A block counts as committed as soon as somebody could learn it; no rule depends on it.
 *  - Restarts lose nothing, so they are no steps; the mutants *_VOLATILE add restarts that do lose something.
 */
#ifndef VIEWS
#define VIEWS 3        /* views 0 .. VIEWS-1 (at most 4) */
#endif
#ifndef PERVIEW
#define PERVIEW 2      /* new blocks on one chain in one view */
#endif
#ifndef HEIGHT
#define HEIGHT 2       /* longest chain (at most 6) */
#endif
#ifndef VALUES
#define VALUES 2       /* different blocks on one parent in one view (at most 3) */
#endif
#if HEIGHT <= 3
#define number short   /* 3 digits of a chain and a view */
#define SHIFT 12
#else
#define number int     /* 6 digits of a chain and a view */
#define SHIFT 24
#endif
#define HONEST 3
#ifdef FAST
#define CANDIDATES 20
#else
#define CANDIDATES 12  /* bases to choose from; checked at run time */
#endif

/* Blocks: a chain is a number with one hexadecimal digit a block, the newest
 * block last; digit = 4 * view + value, value = 1..3.  Genesis is 0.
 * Locks: (view + 1) * 2^SHIFT + chain; the genesis lock (-1, genesis) is 0.
 * NOTHING (-1): no vote, no VC. */
byte   promised[HONEST];         /* V2: highest view promised */
byte   entered[HONEST];          /* view entered by NEWVIEW */
number lock[HONEST];             /* N5: highest lock */
number prep[HONEST * VIEWS];     /* N4: prep head of the replica's last VOTE of a view */
number com[HONEST * VIEWS];      /* N5: com head of its last VOTE of a view */
number vc[HONEST * VIEWS];       /* V2: lock in its VC for a view */
#ifdef LATE_BASE
number late[HONEST];             /* base of the entered view whose body is still missing, or NOTHING */
#endif
number unchecked;                /* history: a block that was voted for, but never accepted by N3; or NOTHING */
byte   broken;                   /* number of the first invariant that fails, see check() */

c_code {
  enum { NOTHING = -1 };
  #define AT(r, v) ((r) * VIEWS + (v))

  static int height(int b)         { int h = 0; for (; b; b >>= 4) h++; return h; }
  static int anc(int x, int y)     { while (y > x) y >>= 4; return x == y; }   /* x ancestor-or-equal of y */
  static int comparable(int x, int y) { return anc(x, y) || anc(y, x); }
  static int base_of(int b, int v) { while (b && ((b & 15) >> 2) == v) b >>= 4; return b; }
  static int in_view(int b, int v) { return height(b) - height(base_of(b, v)); }
  static int lock_of(int v, int b) { return ((v + 1) << SHIFT) | b; }
  static int lock_view(int l)      { return (l >> SHIFT) - 1; }
  static int lock_block(int l)     { return l & ((1 << SHIFT) - 1); }

  static int outranks(int l, int m) {
    int lv = lock_view(l), mv = lock_view(m), lh = height(lock_block(l)), mh = height(lock_block(m));
  #ifdef SELECT_BY_HEIGHT
    return lh > mh || (lh == mh && lv > mv);
  #else
    return lv > mv || (lv == mv && lh > mh);
  #endif
  }

  /* Does a VOTE of view v with prep head h count for x?  ANY_ANCESTOR:
   * whatever the views of the blocks between.  Default: every block above x up to h must
   * be of view v, so x is the voter's base or one of its blocks of view v. */
  static int covers(int v, int h, int x) {
    if (h == NOTHING) return 0;
  #ifdef NO_PATH_CHECK
    return height(h) >= height(x);
  #endif
  #ifdef ANY_ANCESTOR
    return anc(x, h);
  #else
    return anc(x, h) && anc(base_of(h, v), x);
  #endif
  }

  /* PREP CERT of view v for x: two honest votes and the Byzantine one.  A lock
   * (0, genesis) says no more than the genesis lock and is left out. */
  static int cert(int v, int x) {
    int r, k = 0;
    if (v == 0 && x == 0) return 0;
    for (r = 0; r < HONEST; r++) k += covers(v, now.prep[AT(r, v)], x);
    return k >= 2;
  }

  static int may_vote(int r) {
  #ifdef LATE_BASE
    if (now.late[r] != NOTHING) return 0;
  #endif
  #ifdef VOTE_BELOW_PROMISE
    return 1;
  #else
    return now.promised[r] == now.entered[r];
  #endif
  }

  static int child(int r, int k) { return (now.prep[AT(r, now.entered[r])] << 4) | (now.entered[r] << 2) | k; }

  /* Value k + 1 is used on a parent only after value k (values are only names). */
  static int fresh(int r, int k) {
    int s, v = now.entered[r], older = child(r, k - 1);
  #ifdef MIXED
    return 1;                                                /* here they say something */
  #endif
    if (k == 1) return 1;
    for (s = 0; s < HONEST; s++) if (now.prep[AT(s, v)] != NOTHING && anc(older, now.prep[AT(s, v)])) return 1;
    return 0;
  }

  /* ---- N4: accept a block on the own prep head and vote for it */
  static int can_accept(int r, int k) {
    int v = now.entered[r], b;
    if (!may_vote(r)) return 0;
    b = child(r, k);
    return height(b) <= HEIGHT && in_view(b, v) <= PERVIEW && fresh(r, k);
  }
  static void accept_block(int r, int k) {
    int b = child(r, k);
    now.prep[AT(r, now.entered[r])] = b;
    if (now.unchecked == b) now.unchecked = NOTHING;
  }

  /* ---- N5: lock the block `back` below the own prep head; VOTE carries com */
  static int can_lock(int r, int back) {
    int v = now.entered[r], h = now.prep[AT(r, v)], x = h >> (4 * back);
    if (!may_vote(r) || back > height(h)) return 0;
    return cert(v, x) && outranks(lock_of(v, x), now.lock[r]);
  }
  static void take_lock(int r, int back) {
    int v = now.entered[r], x = now.prep[AT(r, v)] >> (4 * back);
    now.lock[r] = lock_of(v, x);
    now.com[AT(r, v)] = x;
  }

  /* ---- V2: promise w, send VC(w) with the lock */
  static int  can_vc(int r, int w)  { return w > now.promised[r]; }
  static void send_vc(int r, int w) { now.promised[r] = w; now.vc[AT(r, w)] = now.lock[r]; }

  /* ---- V4, V5. The primary builds a NEWVIEW from any VCs that exist and names any base. Only accepts_base(), the
   * receiver's check, stands between that choice and a correct replica's vote. */
  #ifdef DUPLICATE_VC
  enum { NEEDED = 1 };                                      /* wrong: the Byzantine VC counted twice */
  #else
  enum { NEEDED = 2 };                                      /* honest VCs in a set of q */
  #endif
  typedef struct {
    int view;
    int set;                                                /* the honest VCs in it, one bit each */
    int byzantine;                                          /* 1 if it has the Byzantine VC too */
    int report;                                             /* the last vote in the Byzantine VC, or NOTHING */
    int highest;                                            /* the highest lock, proved by a certificate */
  } NewView;

  /* Every chain within the bounds, whether or not anybody has proposed it. */
  enum { BLOCKS_MAX = 4096 };
  static int blocks[BLOCKS_MAX], block_count;
  static void list_blocks(int b) {
    int v, k;
    if (block_count == BLOCKS_MAX) { printf("BLOCKS_MAX is too small\n"); exit(1); }
    blocks[block_count++] = b;
    if (height(b) < HEIGHT) for (v = 0; v < VIEWS; v++) for (k = 1; k <= VALUES; k++) list_blocks(b << 4 | v << 2 | k);
  }

  #ifdef FAST
  static int new_rules(int b) { for (; b; b >>= 4) if ((b & 3) == 2) return 1; return 0; }
  static int last_vote_view(int r, int w) {
    int u;
    for (u = w - 1; u > 0 && now.prep[AT(r, u)] == NOTHING; u--) ;
    return u;
  }
  /* V4 with fast commits (raise_base in the code): the highest block above the highest lock that the last votes of all
   * VCs but f contain. A vote of a view before the lock's does not count. */
  static int raised(const NewView *m) {
    int heads[HONEST + 1], n = 0, least = m->byzantine - 1, oldest = lock_view(m->highest);
    int l = lock_block(m->highest), base = l, r, i, j, x, votes;
  #ifdef FAST_CERTS_ONLY
    return l;
  #endif
  #ifdef MIXED
    if (!new_rules(l)) return l;
  #endif
  #ifdef FAST_NEWEST_ONLY
    for (r = 0; r < HONEST; r++)
      if (m->set >> r & 1 && last_vote_view(r, m->view) > oldest) oldest = last_vote_view(r, m->view);
  #endif
    for (r = 0; r < HONEST; r++) if (m->set >> r & 1) {
      least++;
      if (last_vote_view(r, m->view) >= oldest) heads[n++] = now.prep[AT(r, last_vote_view(r, m->view))];
    }
    if (m->report != NOTHING) heads[n++] = m->report;
  #ifdef FAST_ONE_REPORT
    least = 1;
  #endif
    for (i = 0; i < n; i++) if (anc(l, heads[i]))
      for (x = heads[i]; height(x) > height(base); x >>= 4) {
        for (votes = 0, j = 0; j < n; j++) votes += anc(x, heads[j]);
        if (votes >= least) base = x;
      }
    return base;
  }
  #else
  static int raised(const NewView *m) { return lock_block(m->highest); }
  #endif

  /* V5. `derived` is raised(m). No fast commit can hide above the genesis lock, so that base is never raised. */
  static int accepts_base(const NewView *m, int derived, int base) {
    if (m->highest != 0) return base == derived;
  #ifdef GENESIS_ANY_BASE
    return 1;
  #else
    return base == 0;
  #endif
  }

  /* The bases that a correct replica accepts for one view, each with the view of the highest lock. */
  typedef struct { int count, base[CANDIDATES]; } Bases;
  static void offer_every_base(const NewView *m, Bases *accepted) {
    int derived = raised(m), i, j, c;
    for (i = 0; i < block_count; i++) if (accepts_base(m, derived, blocks[i])) {
      c = lock_of(lock_view(m->highest), blocks[i]);
      for (j = 0; j < accepted->count && accepted->base[j] != c; j++) ;
      if (j == CANDIDATES) { printf("CANDIDATES is too small\n"); exit(1); }
      if (j == accepted->count) accepted->base[accepted->count++] = c;
    }
  }
  /* Every set of VCs whose highest lock can be `highest`: the Byzantine VC carries it, or an honest one does. */
  static void offer_every_set(int w, int highest, Bases *accepted) {
    NewView m = { w, 0, 0, NOTHING, highest };
    int r, i, size, usable, shown;
    for (m.set = 1; m.set < 1 << HONEST; m.set++) {
      for (size = shown = 0, usable = 1, r = 0; r < HONEST; r++) if (m.set >> r & 1) {
        size++;
        usable &= now.vc[AT(r, w)] != NOTHING && !outranks(now.vc[AT(r, w)], highest);
        shown |= now.vc[AT(r, w)] == highest;
      }
      if (!usable || size < NEEDED) continue;
      m.report = NOTHING;
      m.byzantine = 0;
      if (size == HONEST && shown) offer_every_base(&m, accepted);
      m.byzantine = 1;
      offer_every_base(&m, accepted);
  #ifdef FAST
      for (i = 0; i < block_count; i++) { m.report = blocks[i]; offer_every_base(&m, accepted); }
  #endif
    }
  }
  static void offer_every_new_view(int w, Bases *accepted) {
    int u, s, x;
    accepted->count = 0;
    offer_every_set(w, 0, accepted);
    for (u = 0; u < w; u++) for (s = 0; s < HONEST; s++)
      for (x = now.prep[AT(s, u)]; x != NOTHING; x = x ? x >> 4 : NOTHING)
        if (cert(u, x)) offer_every_set(w, lock_of(u, x), accepted);
  }
  /* The i-th accepted base of view w, or NOTHING. It depends only on the VCs for w and on the prepare votes of earlier
   * views, which many states share, so results are cached under these. */
  static int base_at(int w, int i) {
    enum { SLOTS = 1 << 16 };
    static struct { number key[HONEST * VIEWS + 1]; Bases accepted; } cache[SLOTS], *slot;
    number key[HONEST * VIEWS + 1] = { w };
    unsigned hash = 0, n = 1, r, u;
    for (r = 0; r < HONEST; r++) for (u = 0; u <= w; u++, n++) {
      key[n] = u < w ? now.prep[AT(r, u)] : now.vc[AT(r, w)];
      hash = (hash + key[n]) * 2654435761u;
    }
    slot = &cache[hash >> 16];
    if (memcmp(slot->key, key, sizeof key)) {
      memcpy(slot->key, key, sizeof key);
      offer_every_new_view(w, &slot->accepted);
    }
    return i < slot->accepted.count ? slot->accepted.base[i] : NOTHING;
  }
  static int can_enter(int r, int w, int i) {
    int s, sent = 0;
    if (w <= now.entered[r]) return 0;
  #ifndef NEWVIEW_BELOW_PROMISE
    if (w < now.promised[r]) return 0;
  #endif
    for (s = 0; s < HONEST; s++) sent += now.vc[AT(s, w)] != NOTHING;
    if (sent < NEEDED) return 0;
    return base_at(w, i) != NOTHING;
  }
  /* A block gets into a prep head by N3 or as part of a base. So the first time that a base brings a block which is in
   * no correct replica's prep head, N3 has never accepted that block. */
  static int was_voted_for(int b) {
    int i;
    for (i = 0; i < HONEST * VIEWS; i++) if (now.prep[i] != NOTHING && anc(b, now.prep[i])) return 1;
    return b == 0;
  }
  static void enter(int r, int w, int i) {
    int base = base_at(w, i);
    if (now.unchecked == NOTHING && !was_voted_for(lock_block(base))) now.unchecked = lock_block(base);
    now.promised[r] = now.entered[r] = w;
  #ifdef LATE_BASE
    now.late[r] = lock_block(base);
  #else
    now.prep[AT(r, w)] = lock_block(base);                    /* re-vote of the base */
  #endif
  #ifdef LOCK_DROPPED
    if (outranks(now.lock[r], base)) now.lock[r] = 0;
  #endif
  #ifdef LOCK_REPLACED
    if (outranks(now.lock[r], base)) now.lock[r] = base;
  #endif
  }

  /* ---- restarts that forget (mutants only) */
  static int can_forget(int r) {
  #ifdef PROMISE_VOLATILE
    return now.promised[r] != now.entered[r];
  #elif defined(LOCK_VOLATILE)
    return now.lock[r] != 0;
  #else
    return 0;
  #endif
  }
  static void forget(int r) {
  #ifdef PROMISE_VOLATILE
    now.promised[r] = now.entered[r];
  #else
    now.lock[r] = 0;
  #endif
  }

  /* ---- N6: committed with the votes of view v */
  static int committed(int v, int x) {
    int r, k = 0, u;
    for (r = 0; r < HONEST; r++)
  #ifdef COMMIT_ACROSS_VIEWS
      for (u = 0; u < VIEWS; u++)
        if (now.com[AT(r, u)] != NOTHING && anc(x, now.com[AT(r, u)])) { k++; break; }
  #else
      k += now.com[AT(r, v)] != NOTHING && anc(x, now.com[AT(r, v)]);
  #endif
    (void)u; (void)v;
    return k >= 2;
  }
  #ifdef FAST
  /* N6, fast: all four voted for a chain with x, and a quorum of them (the Byzantine one too) locked in this view. */
  static int fast_committed(int v, int x) {
    int r, locked = 1;
    for (r = 0; r < HONEST; r++) {
      if (now.prep[AT(r, v)] == NOTHING || !anc(x, now.prep[AT(r, v)])) return 0;
      locked += now.com[AT(r, v)] != NOTHING
  #if defined(MIXED) && !defined(FAST_OLD_LOCK)
                && new_rules(now.com[AT(r, v)])
  #endif
                ;
    }
  #ifdef MIXED
    if (!new_rules(x)) return 0;
  #endif
  #ifdef FAST_ANY_LOCK
    return 1;
  #else
    return locked >= 3;
  #endif
  }
  static int fast_commit_of(int r, int v) {
    int x = now.prep[AT(r, v)];
    for (; x > 0; x >>= 4) if (fast_committed(v, x)) return x;
    return NOTHING;
  }
  static int slow_commit_of(int r, int v);
  static int commit_of(int r, int v) {
    int fast = fast_commit_of(r, v), slow = slow_commit_of(r, v);
    return fast != NOTHING && (slow == NOTHING || height(fast) > height(slow)) ? fast : slow;
  }
  #define commit_of slow_commit_of
  #endif
  /* highest committed prefix of r's com head of view v, or NOTHING */
  static int commit_of(int r, int v) {
    int x = now.com[AT(r, v)];
    if (x == NOTHING) return NOTHING;
    for (;; x >>= 4) {
      if (committed(v, x)) return x;
      if (x == 0) return NOTHING;
    }
  }

  #undef commit_of

  static int is_sought(void) {
    int r, left = 0, begun = 0, done = 0;
  #ifdef REACH_PIPELINE                          /* a replica has voted for PERVIEW blocks, and none is prepared */
    for (r = 0; r < HONEST; r++) done += height(now.prep[AT(r, 0)]) == PERVIEW;
    return done && !cert(0, 1);
  #elif defined(REACH_SKIP)          /* a quorum has moved through view 1 without its NEWVIEW, and commits in view 2 */
    for (r = 0; r < HONEST; r++) {
      left += now.vc[AT(r, 1)] != NOTHING && now.promised[r] == 2;
      begun += now.prep[AT(r, 1)] != NOTHING;
      done += commit_of(r, 2) > 0;
    }
    return left >= 2 && !begun && done;
  #else
    return 0;
  #endif
  }

  /* ---- invariants; returns the number of the first that fails */
  static int check(void) {
    int r, s, u, v, b, c, x;
    if (is_sought()) return 7;
  #ifndef ONLY_AGREEMENT
    if (now.unchecked != NOTHING) {
      /* 5 Validity */
      for (v = 0; v < VIEWS; v++) for (r = 0; r < HONEST; r++)
        if ((b = commit_of(r, v)) != NOTHING && anc(now.unchecked, b)) return 5;
    #ifndef ONLY_VALIDITY
      /* 6 No correct replica even votes for such a block. This implies 5, and is why one `unchecked` is enough. */
      return 6;
    #endif
    }
  #endif
  #ifdef ONLY_VALIDITY
    return 0;
  #endif
    for (v = 0; v < VIEWS; v++) for (r = 0; r < HONEST; r++) {
      if ((b = commit_of(r, v)) == NOTHING) continue;
      /* 1 Agreement */
      for (u = 0; u < VIEWS; u++) for (s = 0; s < HONEST; s++)
        if ((c = commit_of(s, u)) != NOTHING && !comparable(b, c)) return 1;
    }
  #ifdef ONLY_AGREEMENT
    return 0;
  #endif
    for (v = 0; v < VIEWS; v++) for (r = 0; r < HONEST; r++) {
      if ((b = commit_of(r, v)) == NOTHING) continue;
      /* 2 Lemma 2: each PREP CERT ranked at or above b extends b (a prefix of b
       *   is checked with the cert of its own height, by Lemma 1 in view v) */
      for (u = v; u < VIEWS; u++) for (s = 0; s < HONEST; s++) {
        if ((x = now.prep[AT(s, u)]) == NOTHING) continue;
        for (;; x >>= 4) {
          if (cert(u, x) && (u > v || height(x) >= height(b)) && !anc(b, x)) return 2;
          if (x == 0) break;
        }
      }
      /* 3 Read rule R2, R3: whoever commit-voted a committed block waits for it */
      {
        int base = base_of(now.prep[AT(r, now.entered[r])], now.entered[r]);
        int mine = lock_block(now.lock[r]);
        int target = lock_view(now.lock[r]) == now.entered[r] || anc(mine, base) ? mine : base;
  #if defined(FAST) && !defined(READ_AT_LOCK)
        target = now.prep[AT(r, now.entered[r])];             /* the last vote of the entered view, or its base */
    #ifdef LATE_BASE
        if (now.late[r] != NOTHING) target = now.late[r];
    #endif
        if (!anc(b, target)) return 3;
  #elif defined(FAST)
        if (!anc(b, target)) return 3;
  #else
        if (!anc(b, target) || height(mine) < height(b)) return 3;
  #endif
      }
    }
    /* 4 Lemma 1: PREP CERTs of one view are on one chain */
    for (v = 0; v < VIEWS; v++) for (r = 0; r < HONEST; r++) for (s = 0; s < r; s++) {
      if (now.prep[AT(r, v)] == NOTHING || now.prep[AT(s, v)] == NOTHING) continue;
      for (b = now.prep[AT(r, v)]; b; b >>= 4) if (cert(v, b))
        for (c = now.prep[AT(s, v)]; c; c >>= 4) if (cert(v, c) && !comparable(b, c)) return 4;
    }
    return 0;
  }

  /* ---- state reduction (-DREDUCE; not for the mutants *_VOLATILE and *_BELOW_PROMISE,
   * which reopen views, nor for ANY_ANCESTOR and NO_PATH_CHECK, nor for ONLY_VALIDITY,
   * which needs every vote to tell that a block was never accepted).
   * Forgets what can never again make a difference, so that states which behave
   * alike become equal:
   *  - VCs for a view that nobody can enter any more, because all have passed it
   *    or because it can no longer collect enough VCs;
   *  - of the votes of a replica that has left a view (its promise is higher),
   *    what no other replica has voted for or may still vote for, so that it can
   *    never be part of a certificate or of a commit. */
  static int may_still(int s, int v)   { return now.promised[s] <= v; }
  static int may_prep(int s, int v, int x) {
    int h = now.prep[AT(s, v)];
    return covers(v, h, x) || (may_still(s, v) && (h == NOTHING || comparable(h, x)));
  }
  static int may_commit(int s, int v, int x) {
    int c = now.com[AT(s, v)];
    return (c != NOTHING && anc(x, c)) || may_still(s, v);
  }
  static void shorten(void) {
    int v, r, s, x, can_enter, can_send, useful, keep_prep[HONEST], keep_com[HONEST];
    for (v = 0; v < VIEWS; v++) {
      for (can_enter = can_send = 0, r = 0; r < HONEST; r++) {
        can_enter |= v > now.entered[r] && v >= now.promised[r];
        can_send += now.vc[AT(r, v)] != NOTHING || now.promised[r] < v;
      }
      if (!can_enter || can_send < 2) for (r = 0; r < HONEST; r++) now.vc[AT(r, v)] = NOTHING;
      for (r = 0; r < HONEST; r++) {
        keep_prep[r] = now.prep[AT(r, v)]; keep_com[r] = now.com[AT(r, v)];
        if (may_still(r, v)) continue;
  #ifdef FAST
        /* A VC that may still be used, or sent, reports it; and a fast commit asks who locked. */
        for (useful = 0, x = v + 1; x <= VIEWS; x++) {
          if (x == VIEWS || now.vc[AT(r, x)] != NOTHING) { useful = -1; break; }
          if (now.prep[AT(r, x)] != NOTHING) break;
        }
        if (useful == -1) continue;
  #endif
        for (x = keep_prep[r], keep_prep[r] = NOTHING; x != NOTHING; x = x ? x >> 4 : NOTHING) {
          for (useful = 0, s = 0; s < HONEST; s++) useful |= s != r && may_prep(s, v, x);
          if (useful && covers(v, now.prep[AT(r, v)], x)) { keep_prep[r] = x; break; }
        }
        if (keep_prep[r] == NOTHING && now.entered[r] == v)             /* R2 looks at the base */
          keep_prep[r] = base_of(now.prep[AT(r, v)], v);
  #if !defined(COMMIT_ACROSS_VIEWS) && !defined(FAST)
        for (x = keep_com[r], keep_com[r] = NOTHING; x > 0; x >>= 4) {  /* a commit of genesis is no news */
          for (useful = 0, s = 0; s < HONEST; s++) useful |= s != r && may_commit(s, v, x);
          if (useful) { keep_com[r] = x; break; }
        }
  #endif
      }
      for (r = 0; r < HONEST; r++) { now.prep[AT(r, v)] = keep_prep[r]; now.com[AT(r, v)] = keep_com[r]; }
    }
  }
  static int larger(int r, int s) {
    int v, d;
    if ((d = now.entered[r] - now.entered[s])) return d > 0;
    if ((d = now.promised[r] - now.promised[s])) return d > 0;
    if ((d = now.lock[r] - now.lock[s])) return d > 0;
  #ifdef LATE_BASE
    if ((d = now.late[r] - now.late[s])) return d > 0;
  #endif
    for (v = 0; v < VIEWS; v++) {
      if ((d = now.prep[AT(r, v)] - now.prep[AT(s, v)])) return d > 0;
      if ((d = now.com[AT(r, v)] - now.com[AT(s, v)])) return d > 0;
      if ((d = now.vc[AT(r, v)] - now.vc[AT(s, v)])) return d > 0;
    }
    return 0;
  }
  static void exchange(int r, int s) {
    int v, t;
  #define SWAP(a, b) { t = a; a = b; b = t; }
    SWAP(now.entered[r], now.entered[s]) SWAP(now.promised[r], now.promised[s]) SWAP(now.lock[r], now.lock[s])
  #ifdef LATE_BASE
    SWAP(now.late[r], now.late[s])
  #endif
    for (v = 0; v < VIEWS; v++) {
      SWAP(now.prep[AT(r, v)], now.prep[AT(s, v)]) SWAP(now.com[AT(r, v)], now.com[AT(s, v)])
      SWAP(now.vc[AT(r, v)], now.vc[AT(s, v)])
    }
  }

  static void sort(void) {
    if (larger(0, 1)) exchange(0, 1);
    if (larger(1, 2)) exchange(1, 2);
    if (larger(0, 1)) exchange(0, 1);
  }

  /* -DVALIDATE_REDUCTION: run without REDUCE and count the distinct reduced
   * images of all reachable states.  The number must equal the number of states
   * that a run with REDUCE stores (less the one before init has run). */
  #ifdef VALIDATE_REDUCTION
  static unsigned long *images, image_count;
  static void add_image(void) {
    enum { SLOTS = 1 << 26 };
    unsigned long h = 14695981039346656037UL, i;
    State full = now;
    shorten(); sort();
    #define MIX(x) (h = (h ^ (unsigned)(x)) * 1099511628211UL, h ^= h >> 29)
    for (i = 0; i < HONEST; i++) { MIX(now.promised[i]); MIX(now.entered[i]); MIX(now.lock[i]); }
    for (i = 0; i < HONEST * VIEWS; i++) { MIX(now.prep[i]); MIX(now.com[i]); MIX(now.vc[i]); }
    now = full;
    if (!images) images = calloc(SLOTS, sizeof *images);
    for (i = h % SLOTS; images[i]; i = (i + 1) % SLOTS) if (images[i] == h) return;
    images[i] = h; image_count++;
  }
  static void print_images(void) { printf("reduced images: %lu\n", image_count); }
  #endif

  extern int readtrail;                                     /* of pan.c */
  static void show(int l) { printf("(%d,%x)", lock_view(l), lock_block(l)); }
  static void step_done(const char *what, int r, int a) {
    int s, v;
    now.broken = check();
    if (readtrail) {
      printf("R%d %s %x;", r, what, a);
      for (s = 0; s < HONEST; s++) {
        printf("  R%d p%d e%d lock", s, now.promised[s], now.entered[s]); show(now.lock[s]);
        for (v = 0; v < VIEWS; v++) {
          if (now.prep[AT(s, v)] != NOTHING) printf(" prep@%d=%x", v, now.prep[AT(s, v)]);
          if (now.com[AT(s, v)] != NOTHING) printf(" com@%d=%x", v, now.com[AT(s, v)]);
          if (now.vc[AT(s, v)] != NOTHING) { printf(" VC%d", v); show(now.vc[AT(s, v)]); }
        }
      }
      if (now.unchecked != NOTHING) printf("  unchecked=%x", now.unchecked);
      printf("\n");
    }
  #ifdef REDUCE
    shorten();
  #endif
  #ifdef VALIDATE_REDUCTION
    add_image();
  #endif
  #ifndef NO_SORT
    sort();
  #endif
  }
}

#define BLOCK(r, k)    :: d_step { c_expr { can_accept (r, k) } -> c_code { accept_block(r, k); step_done("accepts and votes", r, now.prep[AT(r, now.entered[r])]); } }
#define LOCK(r, b)     :: d_step { c_expr { can_lock (r, b) }   -> c_code { take_lock(r, b); step_done("locks and commit-votes", r, lock_block(now.lock[r])); } }
#define PROMISE(r, w)  :: d_step { c_expr { can_vc (r, w) }     -> c_code { send_vc(r, w); step_done("sends VC", r, w); } }
#define ENTER(r, w, i) :: d_step { c_expr { can_enter (r, w, i) } -> c_code { enter(r, w, i); step_done("accepts NEWVIEW", r, w); } }
#define BASE(r)        :: d_step { c_expr { now.late[r] != NOTHING && now.promised[r] == now.entered[r] } -> c_code { now.prep[AT(r, now.entered[r])] = now.late[r]; now.late[r] = NOTHING; step_done("votes for the base", r, now.prep[AT(r, now.entered[r])]); } }
#define FORGET(r)      :: d_step { c_expr { can_forget (r) }    -> c_code { forget(r); step_done("restarts and forgets", r, 0); } }

#define ENTER_ANY(r, w) ENTER(r, w, 0) ENTER(r, w, 1) ENTER(r, w, 2) ENTER(r, w, 3) ENTER(r, w, 4) ENTER(r, w, 5) \
                        ENTER(r, w, 6) ENTER(r, w, 7) ENTER(r, w, 8) ENTER(r, w, 9) ENTER(r, w, 10) ENTER(r, w, 11) MORE(r, w)
#ifdef FAST
#define MORE(r, w) ENTER(r, w, 12) ENTER(r, w, 13) ENTER(r, w, 14) ENTER(r, w, 15) ENTER(r, w, 16) ENTER(r, w, 17) \
                   ENTER(r, w, 18) ENTER(r, w, 19)
#else
#define MORE(r, w)
#endif
#if VALUES > 2
#define BLOCKS(r) BLOCK(r, 1) BLOCK(r, 2) BLOCK(r, 3)
#elif VALUES > 1
#define BLOCKS(r) BLOCK(r, 1) BLOCK(r, 2)
#else
#define BLOCKS(r) BLOCK(r, 1)
#endif
#if HEIGHT > 2
#define LOCKS(r) LOCK(r, 0) LOCK(r, 1) LOCK(r, 2) LOCK(r, 3) LOCK(r, 4) LOCK(r, 5) LOCK(r, 6)
#elif HEIGHT > 1
#define LOCKS(r) LOCK(r, 0) LOCK(r, 1) LOCK(r, 2)
#else
#define LOCKS(r) LOCK(r, 0) LOCK(r, 1)
#endif
#if VIEWS > 3
#define VIEW_CHANGES(r) PROMISE(r, 1) PROMISE(r, 2) PROMISE(r, 3) ENTER_ANY(r, 1) ENTER_ANY(r, 2) ENTER_ANY(r, 3)
#elif VIEWS > 2
#define VIEW_CHANGES(r) PROMISE(r, 1) PROMISE(r, 2) ENTER_ANY(r, 1) ENTER_ANY(r, 2)
#else
#define VIEW_CHANGES(r) PROMISE(r, 1) ENTER_ANY(r, 1)
#endif
#ifdef LATE_BASE
#define REPLICA(r) BLOCKS(r) LOCKS(r) VIEW_CHANGES(r) BASE(r)
#else
#define REPLICA(r) BLOCKS(r) LOCKS(r) VIEW_CHANGES(r) FORGET(r)
#endif

init {
  c_code {
    int i;
    list_blocks(0);
    now.unchecked = NOTHING;
    for (i = 0; i < HONEST * VIEWS; i++) now.prep[i] = now.com[i] = now.vc[i] = NOTHING;
    for (i = 0; i < HONEST; i++) now.prep[AT(i, 0)] = 0;      /* view 0 starts from genesis */
  #ifdef LATE_BASE
    for (i = 0; i < HONEST; i++) now.late[i] = NOTHING;
  #endif
  #ifdef AFTER_FAST
    /* Two blocks of view 0, the second one committed by everybody's votes; two replicas locked the first. */
    for (i = 0; i < HONEST; i++) now.prep[AT(i, 0)] = 0x11;
    for (i = 0; i < 2; i++) { now.lock[i] = lock_of(0, 1); now.com[AT(i, 0)] = 1; }
  #endif
  #ifdef VALIDATE_REDUCTION
    add_image(); atexit(print_images);
  #endif
  };
end:
  do
  :: broken -> assert(broken == 0)
  REPLICA(0)
  REPLICA(1)
  REPLICA(2)
  od
}
