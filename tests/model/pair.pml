/* Two nodes and one exclusive resource. table.py writes table.h from the product's table,
 * so MODE, RENEWS_ALONE and the MAY_ macros are the decisions that a real node makes.
 *
 * Checked: there is never a second holder, and a node whose peer is off either leads or
 * accepts a command after which it does. docs/explanation/pairs.md lists the assumptions.
 * Define one of BARE, TIEBREAKER and FENCE.
 */
#include "table.h"
#define BOTH 2
#define NOBODY 2
#define j (1 - i)

/* A node's log: the voter as applied and as appended, and who is to run the resource. */
byte voter[2] = BOTH, appended[2] = BOTH;
bit owner[2];
bool is_ahead[2];     /* It has a takeover that the other log lacks. */
bool overrides[2];    /* That was an override. */
bool is_covered[2];   /* The other log has moved past this one. */
bool round_exists[2] = true; /* The storage has the round that this log names. */
byte winner = NOBODY;
/* What a node forgets when it is switched off. */
bool up[2] = true, synced[2] = true, admitted[2] = true, checked[2], superseded[2], runs[2];
byte claim[2] = ROUND_OPEN;
bool link = true;
bool misses[2]; /* It takes a connected peer for lost: a stall, or a late heartbeat. */

#define CONTACT (link && up[0] && up[1])
#define is_removed(n) false
#define is_pair(n) true
#define is_superseded(n) superseded[n]
#define vote(n) (voter[n] == BOTH -> VOTE_SHARED : (voter[n] == n -> VOTE_ONLY : VOTE_NONE))
#define is_checked(n) (checked[n] || admitted[n])
#define hears_peer(n) (CONTACT && !misses[n])
#define is_settled(n) (voter[n] != n && voter[n] == appended[n])
#define TWO_VOTERS(n) (voter[n] == BOTH && appended[n] == BOTH)
#define is_changing(n) (voter[n] != appended[n])
#define is_synced(n) synced[n]
#define is_in_every_majority(n) (voter[n] != 1 - n && appended[n] != 1 - n)
#ifdef TIEBREAKER
#define round(n) (voter[n] == BOTH -> claim[n] : ROUND_NONE)
#else
#define round(n) ROUND_NONE
#endif

byte mode[2] = MODE_PAIRED;
bool alone[2];
#define LEADS(n) (up[n] && voter[n] == n && MAY_LEAD(mode[n]))
#define OVERRIDDEN(n) (overrides[1 - n] && (LEADS(n) || !is_covered[n]))
#define DISPUTED (OVERRIDDEN(0) || OVERRIDDEN(1))
#define AGREE (CONTACT && !is_ahead[0] && !is_ahead[1])
#define SELF_GRANTED(n) (admitted[n] && (alone[n] || voter[n] == n))
#define LEASE(n) (SELF_GRANTED(n) || admitted[n] && AGREE && owner[1 - n] == n)
#define HAS_WAY_OUT(n) (LEADS(n) || MAY_CONFIRMATION(mode[n]) || MAY_OVERRIDE(mode[n]))

inline derive(n) {
  misses[n] = misses[n] && CONTACT && voter[n] == BOTH;
  mode[n] = MODE(n);
  alone[n] = RENEWS_ALONE(n);
  assert(!up[n] || up[1 - n] || HAS_WAY_OUT(n))
}
inline switch_off(n) {
  up[n] = false; synced[n] = false; admitted[n] = false; checked[n] = false;
  superseded[n] = false; runs[n] = false; claim[n] = ROUND_OPEN
}
inline replace_round() { /* This commits an entry. */
  round_exists[i] = true; round_exists[j] = false; winner = NOBODY; is_covered[i] = false
}
inline take_over() {
  voter[i] = i; appended[i] = i; is_ahead[i] = true; checked[i] = true; superseded[i] = false;
  is_covered[i] = false
}

/* Print each change of mode once. The nodes are symmetric. */
c_code {
  void record(int from, int to) {
    static char seen[OFF + 1][OFF + 1];
    if (!seen[from][to]) printf("transition %d %d\n", from, to);
    seen[from][to] = 1;
  }
}

active proctype pair() {
  bit i;
  bool was_command;
  byte before;
  do
  :: atomic {
    if :: i = 0 :: i = 1 fi;
    before = (up[0] -> mode[0] : OFF);
    if
    :: link = !link
    :: up[i] -> switch_off(i)
    :: !up[i] -> up[i] = true
    :: CONTACT && voter[i] == BOTH -> misses[i] = !misses[i]

    /* Heartbeats. Of two waiting nodes, either can have served last. */
    :: CONTACT && !DISPUTED && !(is_ahead[0] && is_ahead[1]) ->
       checked[i] = true; superseded[i] = is_ahead[j]
    :: CONTACT && DISPUTED && !LEADS(i) -> superseded[i] = true
    :: CONTACT && DISPUTED && voter[i] == i && !LEADS(j) ->
       take_over(); replace_round();
       overrides[i] = true; overrides[j] = false; is_ahead[j] = false; is_covered[j] = true

    /* Two voters: the admission, and a vote that is given up at the exit. */
    :: AGREE && voter[0] == BOTH && voter[1] == BOTH -> synced[i] = true; admitted[i] = true
    :: AGREE && SUSPENDS_VOTE(mode[i]) && TWO_VOTERS(j) -> appended[i] = j
    :: AGREE && TWO_VOTERS(i) && voter[j] == BOTH -> appended[i] = appended[j]
    :: AGREE && appended[0] == appended[1] -> voter[i] = appended[i]

    /* The only voter. It waits for a lease to end, which one renewed alone never does. */
    :: LEADS(i) -> admitted[i] = true; synced[i] = true; is_covered[i] = false
    :: LEADS(i) -> replace_round()
    :: LEADS(i) && (!runs[j] || SELF_GRANTED(j)) -> owner[i] = i
    :: LEADS(i) && CONTACT && !DISPUTED && !is_ahead[j] ->
       voter[j] = i; appended[j] = i; owner[j] = owner[i]; is_ahead[i] = false;
       overrides[i] = false; is_covered[j] = false;
       superseded[j] = false; synced[j] = true; admitted[j] = true
    :: LEADS(i) && AGREE && voter[j] == i ->
       voter[i] = BOTH; appended[0] = BOTH; appended[1] = BOTH; owner[j] = owner[i];
       replace_round(); round_exists[j] = true; claim[0] = ROUND_OPEN; claim[1] = ROUND_OPEN

    /* The ways to continue without the peer. */
#ifdef TIEBREAKER
    :: up[i] && round(i) == ROUND_OPEN && round_exists[i] ->
       winner = (winner == NOBODY -> i : winner);
       claim[i] = (winner == i -> ROUND_WON : ROUND_LOST)
    :: up[i] && MAY_CLAIM(mode[i]) && round(i) == ROUND_WON -> take_over()
    :: up[i] && MAY_CHECK(mode[i]) && !CONTACT && round_exists[i] -> checked[i] = true
#endif
#ifdef FENCE
    :: up[i] && MAY_FENCING(mode[i]) -> switch_off(j); take_over()
    :: up[i] && MAY_CHECK(mode[i]) && !up[j] -> checked[i] = true
#endif
#ifdef BARE /* It is assumed that a node hears a peer that is on and has continued alone. */
    :: up[i] && MAY_CHECK(mode[i]) && !CONTACT && !(up[j] && voter[j] == j) -> checked[i] = true
#endif
    :: up[i] && !up[j] && MAY_CONFIRMATION(mode[i]) ->
       was_command = true;
       if :: voter[i] == i -> checked[i] = true; replace_round() :: else -> take_over() fi
    :: up[i] && !up[j] && MAY_OVERRIDE(mode[i]) ->
       was_command = true; take_over(); overrides[i] = true; is_covered[j] = false; replace_round()

    /* The resource. */
    :: up[i] && owner[i] == i && LEASE(i) -> runs[i] = true
    :: runs[i] && !LEASE(i) -> runs[i] = false
    fi;
    d_step {
      derive(0); derive(1);
      assert(!(runs[0] && runs[1]));
      assert(!was_command || LEADS(i));
      i = 0; was_command = false
    };
    c_code { record(Ppair->before, now.up[0] ? now.mode[0] : OFF); };
    before = 0
  }
  od
}
