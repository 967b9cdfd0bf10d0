/*
 * Early commits and the rule for joining, over ZAB with three voters. See docs/internals/early-commits.md.
 * The code is packages/server/src/zab/{early-commits,leader,learner}.ts.
 *
 * Properties
 *   writesSurvive    A write that any server has committed, and so may have acknowledged, is in every later leader's history.
 *   commitsAreKept   No sync removes a transaction that the follower has committed.
 *   neverRefused     No follower is refused for having committed more than its leader.
 *
 * Bounds
 *   EPOCHS     The number of terms. One more election is checked, but its leader does nothing.
 *   WRITES     The number of writes in all terms together.
 *   WEIGHTED   Server 2 alone is a quorum, and the other two together are none.
 *   PROMPT     A follower handles a packet before anything else happens. ACKs are still delayed. Larger bounds need this.
 *   Crashes and lost connections are not bounded, and can occur between any two steps. Packets keep their order, and can be
 *   delayed for any time. Each end of a connection notices its loss separately, so a deposed leader can go on committing.
 *
 * Left out
 *   - Time. A leader can step down at any moment, which includes the moment at which a joiner has waited too long.
 *   - The messages of election and discovery. A quorum elects a leader and accepts its epoch in one step.
 *   - SNAP, reconfig, observers, the oracle, lost disks and repairs, and Apache peers.
 *   - Clients, and with them the section "Order" of the design.
 *   - Throttled commits, and the COMMIT that the leader omits after DURABLE.
 *
 * Searches
 *   @check one-write -DEPOCHS=2 -DWRITES=1
 *   @check two-writes -DEPOCHS=2 -DWRITES=2 -DPROMPT
 *   @check weighted -DEPOCHS=2 -DWRITES=1 -DWEIGHTED -DPROMPT
 *   @witness earlyCommitOutlivesLeader
 *   @witness joinerIsAdmittedAfterWaiting
 *   @rule -DWITHOUT_LEADER_FSYNC violates writesSurvive in "a follower commits early without waiting for the leader's fsync"
 *   @rule -DWITHOUT_FOLLOWER_FSYNC violates writesSurvive in "a follower commits early without waiting for its own fsync"
 *   @rule -DWITHOUT_QUORUM -DWEIGHTED violates writesSurvive in "the only two voters with a proposal lose power, and the third outweighs them"
 *   @rule -DWITHOUT_STORED_EPOCH violates writesSurvive in "a follower commits early while its currentEpoch is being written"
 *   @rule -DWITHOUT_JOINING_RULE violates writesSurvive in "whose ACK is lost, and its leader loses power during the sync"
 *   @rule -DWITHOUT_JOINING_RULE violates commitsAreKept in "whose ACK is lost, and its leader loses power during the sync"
 *   @rule -DWITHOUT_JOINING_RULE violates neverRefused in "a follower reconnects after an early commit whose ACK is lost"
 *   @rule -DWITHOUT_STALE_POINT_RULE violates neverRefused in "a leader calls a common point its last commit although it has committed more since"
 *
 * The leader sends DURABLE only after UPTODATE. Removing only that rule loses no write, because a follower logs no
 * uncommitted proposal before UPTODATE, and disconnects if DURABLE precedes it. Durability needs the follower to have
 * stored currentEpoch by then, as it does for an ordinary commit. WITHOUT_STORED_EPOCH shows that.
 *   @check durable-before-uptodate -DEPOCHS=2 -DWITHOUT_UPTODATE_RULE -DPROMPT
 */
#include "properties.h"

#ifndef EPOCHS
#define EPOCHS 1
#endif
#ifndef WRITES
#define WRITES 1
#endif

/*
 * A history is a set of transactions in one byte. Each zxid is one bit, and a later zxid is a higher bit. Two histories with
 * the same last zxid are equal in ZAB. So a history also stands for its last zxid, and `<` compares last zxids.
 * Traces print it as a number: 1 is the first write, and 3 is the first two.
 */
#if EPOCHS * WRITES > 8
#error "a history does not fit into a byte"
#endif
#define History byte
#define NEXT_ZXID(epoch) (1 << ((epoch - 1) * WRITES + writes))
#define CONTAINS(history, part) (((history) & (part)) == (part))
#define FIRST_OF(history) ((history) & -(history))
#define FILL(bits, shift) ((bits) | (bits) >> shift)
#define UP_TO_LAST_OF(history) FILL(FILL(FILL(history, 1), 2), 4)
#define MIN(a, b) ((a) < (b) -> (a) : (b))

#ifdef WEIGHTED
#define WEIGHT(id) (id == 2 -> 3 : 1)
#else
#define WEIGHT(id) 1
#endif
#define IS_QUORUM(weight) (2 * (weight) > WEIGHT(0) + WEIGHT(1) + WEIGHT(2))

/* The server that takes the step, and the two others. */
#define me _pid
#define NEXT ((me + 1) % 3)
#define PREVIOUS ((me + 2) % 3)

/* SYNC stands for DIFF or TRUNC, the committed transactions, and NEWLEADER. */
mtype = { SYNC, UPTODATE, PROPOSAL, COMMIT, DURABLE, ACK_NEWLEADER, ACK };

/* The states of a server. A leader's view of a follower also goes from JOINING to SERVING. */
#define LOOKING 0
#define JOINING 1      /* has sent FOLLOWERINFO, and waits for the sync */
#define SYNCING 2
#define SYNCED 3       /* has acknowledged NEWLEADER */
#define SERVING 4      /* after UPTODATE */
#define ESTABLISHING 5 /* a leader that waits for a quorum to acknowledge NEWLEADER */
#define LEADING 6
#define CLOSED 0

/* The leader's end of a connection. */
typedef Link {
  byte phase;
  History acked;
  History announced;   /* the last DURABLE of this term; it outlives the connection */
  History commonPoint; /* the leader's last commit at or before the joiner's last zxid, when FOLLOWERINFO arrived */
  chan inbox = [WRITES + 1] of { mtype, History }
}

typedef Server {
  byte state;
  byte acceptedEpoch;
  byte currentEpoch;
  History log;
  History flushed;   /* the part of the log that survives a crash */
  History committed; /* what it has committed while serving; the stored commit point is at most this */

  /* As a follower */
  byte leader;
  History received;  /* the log, and the proposals that wait for UPTODATE */
  History durableOnLeader;
  chan inbox = [3 * WRITES + 2] of { mtype, History };

  /* As a leader */
  History committedLog; /* where a sync ends: the initial history, and then each commit */
  Link link[3]
}

Server server[3];
#define my server[me]
#define IS_LEADER(id) (server[id].state >= ESTABLISHING)
#define IS_FOLLOWER(id) (server[id].state != LOOKING && !IS_LEADER(id))
#define FOLLOWS(follower, id) (IS_FOLLOWER(follower) && server[follower].leader == id)

byte epochs;
byte writes;

/* Only the properties read these. */
History acknowledged;
History initialHistory[EPOCHS + 1];

/* Scratch variables, which are not part of the state. */
hidden byte packet, zxid, later;

/* Applies transactions, which clients can see from then on. */
inline commit(history) {
  my.committed = my.committed | history;
  acknowledged = acknowledged | history;
  /* This server may not know that it has been deposed. */
  for (later : my.acceptedEpoch + 1 .. epochs) {
    property(writesSurvive, CONTAINS(initialHistory[later], history))
  }
}

/* Resets a zxid that has no further effect, so that states that differ only in it count as one. */
inline forgetIfCommitted(variable, committedHistory) {
  if :: variable <= committedHistory -> variable = 0 :: else fi
}

inline discard(queue) {
  do
  :: queue ? _, _
  :: empty(queue) -> break
  od;
  skip
}

/* ---- Leader ---- */

/* A packet is lost if the follower has closed its end. */
inline sendTo(follower, type, history) {
  if
  :: FOLLOWS(follower, me) -> server[follower].inbox ! type, history
  :: else
  fi
}

inline broadcast(type, history) {
  if :: my.link[NEXT].phase >= SYNCING -> sendTo(NEXT, type, history) :: else fi;
  if :: my.link[PREVIOUS].phase >= SYNCING -> sendTo(PREVIOUS, type, history) :: else fi
}

/* The ACKs end with the connection, because the next sync may remove those proposals. */
inline close(connection) {
  connection.phase = CLOSED;
  connection.acked = 0;
  connection.commonPoint = 0;
  discard(connection.inbox)
}

inline disconnect(follower) {
  printf("S%d disconnects S%d\n", me, follower);
  close(my.link[follower])
}

#define IS_AT_LEAST_AS_RECENT_AS(id) \
  (my.currentEpoch > server[id].currentEpoch || (my.currentEpoch == server[id].currentEpoch && my.log >= server[id].log))
#define IS_QUORUM_WITH(id) IS_QUORUM(WEIGHT(me) + (id == me -> 0 : WEIGHT(id)))
/* Server 0 is always the first leader. With equal weights, that loses no execution. */
#define CAN_BE_ELECTED_BY(voter) \
  ((epochs > 0 || me == 0) && my.state == LOOKING && server[voter].state == LOOKING && \
   IS_QUORUM_WITH(voter) && IS_AT_LEAST_AS_RECENT_AS(voter))

inline beElected(voter) {
  printf("S%d is elected by S%d, with history %d\n", me, voter, my.log);
  property(writesSurvive, CONTAINS(my.log, acknowledged));
  witness(earlyCommitOutlivesLeader, me != 0 && acknowledged != 0 && server[0].log != 0 && server[0].committed == 0);
  /* The election after the last epoch is only checked. */
  if :: epochs < EPOCHS -> beginEpoch(voter) :: else fi
}

inline beginEpoch(voter) {
  epochs++;
  server[voter].acceptedEpoch = epochs;
  my.acceptedEpoch = epochs;
  my.currentEpoch = epochs;
  my.committedLog = my.log;
  initialHistory[epochs] = my.log;
  my.state = ESTABLISHING;
  activate()
}

inline sendUpToDate(follower) {
  if
  :: my.state == LEADING && my.link[follower].phase == SYNCED ->
    my.link[follower].phase = SERVING;
    sendTo(follower, UPTODATE, 0)
  :: else
  fi
}

#define SYNCED_WEIGHT(id) (my.link[id].phase >= SYNCED -> WEIGHT(id) : 0)

/* A quorum that has acknowledged NEWLEADER commits the initial history. */
inline activate() {
  if
  :: my.state == ESTABLISHING && IS_QUORUM(WEIGHT(me) + SYNCED_WEIGHT(NEXT) + SYNCED_WEIGHT(PREVIOUS)) ->
    printf("S%d is established\n", me);
    my.state = LEADING;
    commit(my.committedLog)
  :: else
  fi;
  sendUpToDate(NEXT);
  sendUpToDate(PREVIOUS)
}

inline propose() {
  my.log = my.log | NEXT_ZXID(my.currentEpoch);
  writes++;
  printf("S%d proposes %d\n", me, my.log);
  broadcast(PROPOSAL, my.log)
#ifdef WITHOUT_LEADER_FSYNC
  ; announceTo(NEXT, my.log);
  announceTo(PREVIOUS, my.log)
#endif
}

/* A history, extended by the first transaction that it lacks of the leader's log. */
#define EXTENDED(history) (history | FIRST_OF(my.log & ~history))
#define ACK_WEIGHT(id, acked) (acked > my.committedLog -> WEIGHT(id) : 0)

inline commitAcknowledged() {
  do
  :: IS_QUORUM(ACK_WEIGHT(me, my.flushed) + ACK_WEIGHT(NEXT, my.link[NEXT].acked) +
               ACK_WEIGHT(PREVIOUS, my.link[PREVIOUS].acked)) ->
    my.committedLog = EXTENDED(my.committedLog);
    printf("S%d commits %d\n", me, my.committedLog);
    commit(my.committedLog);
    broadcast(COMMIT, my.committedLog)
  :: else -> break
  od;
  forgetIfCommitted(my.link[NEXT].acked, my.committedLog);
  forgetIfCommitted(my.link[PREVIOUS].acked, my.committedLog)
}

/* EarlyCommits.#mayCommitEarly */
#if defined(WITHOUT_QUORUM)
#define MAY_COMMIT_EARLY(id) (my.link[id].phase == SERVING)
#elif defined(WITHOUT_UPTODATE_RULE)
#define MAY_COMMIT_EARLY(id) (my.link[id].phase >= SYNCING && IS_QUORUM_WITH(id))
#else
#define MAY_COMMIT_EARLY(id) (my.link[id].phase == SERVING && IS_QUORUM_WITH(id))
#endif

inline announceTo(follower, history) {
  if
  :: MAY_COMMIT_EARLY(follower) && history > my.committedLog && history > my.link[follower].announced ->
    printf("S%d sends DURABLE %d to S%d\n", me, history, follower);
    my.link[follower].announced = history;
    sendTo(follower, DURABLE, history)
  :: else
  fi
}

inline leaderFlushed() {
  commitAcknowledged();
  announceTo(NEXT, my.flushed);
  announceTo(PREVIOUS, my.flushed)
}

inline receiveFrom(follower) {
  my.link[follower].inbox ? packet, zxid;
  printf("S%d receives %e %d from S%d\n", me, packet, zxid, follower);
  if
  :: packet == ACK_NEWLEADER -> my.link[follower].phase = SYNCED; activate()
  :: packet == ACK -> my.link[follower].acked = zxid; commitAcknowledged()
  fi
}

/* The rule for joining: the most that a joiner can have committed early. EarlyCommits.admitWhenCommitted */
#ifdef WITHOUT_JOINING_RULE
#define MUST_COMMIT(joiner) 0
#else
#define MUST_COMMIT(joiner) MIN(server[joiner].log, my.link[joiner].announced)
#endif

#define CAN_ADMIT(joiner) \
  (my.link[joiner].phase == JOINING && FOLLOWS(joiner, me) && my.committedLog >= MUST_COMMIT(joiner))

/* A joiner that is ahead of the leader's last commit is refused. After a wait, the point is no longer that commit. */
#define IS_AHEAD_OF_POINT(joiner) (server[joiner].committed > my.link[joiner].commonPoint)
#ifdef WITHOUT_STALE_POINT_RULE
#define IS_POINT_LAST(joiner) true
#else
#define IS_POINT_LAST(joiner) (my.link[joiner].commonPoint >= MUST_COMMIT(joiner))
#endif

/* LEADERINFO, ACKEPOCH and the start of the sync. The outstanding proposals follow the sync. */
inline admit(joiner) {
  printf("S%d admits S%d, and syncs it to %d\n", me, joiner, my.committedLog);
  /* The model goes on after a refusal, because the joiner may not have stored its commit point yet. */
  property(neverRefused, !(IS_AHEAD_OF_POINT(joiner) && IS_POINT_LAST(joiner)));
  witness(joinerIsAdmittedAfterWaiting, IS_AHEAD_OF_POINT(joiner));
  my.link[joiner].commonPoint = 0;
  server[joiner].acceptedEpoch = my.currentEpoch;
  my.link[joiner].phase = SYNCING;
  sendTo(joiner, SYNC, my.committedLog);
  zxid = my.committedLog;
  do
  :: zxid != my.log -> zxid = EXTENDED(zxid); sendTo(joiner, PROPOSAL, zxid)
  :: else -> break
  od;
  skip
}

/* ---- Follower ---- */

#define myLink server[my.leader].link[me]
#define CAN_JOIN(id) (my.state == LOOKING && IS_LEADER(id) && server[id].currentEpoch >= my.acceptedEpoch)

/* FOLLOWERINFO replaces the previous connection. The leader looks up the common point now, and not after the wait. */
inline join(id) {
  printf("S%d joins S%d, with history %d\n", me, id, my.log);
  my.state = JOINING;
  my.leader = id;
  close(myLink);
  myLink.phase = JOINING;
  myLink.commonPoint = server[id].committedLog & UP_TO_LAST_OF(my.log)
}

inline sendToLeader(type, history) {
  if
  :: myLink.phase != CLOSED -> myLink.inbox ! type, history
  :: else
  fi
}

/* Learner.#commitEarly */
inline commitEarly() {
#ifdef WITHOUT_FOLLOWER_FSYNC
  zxid = my.durableOnLeader;
#else
  zxid = MIN(my.flushed, my.durableOnLeader);
#endif
  if
  :: zxid > my.committed -> printf("S%d commits %d early\n", me, zxid); commit(zxid)
  :: else
  fi;
  forgetIfCommitted(my.durableOnLeader, my.committed)
}

/* While it stores a sync, a follower leaves later packets in the queue. */
#define CAN_RECEIVE(id) (server[id].state != SYNCING && len(server[id].inbox) > 0)

inline receive() {
  my.inbox ? packet, zxid;
  printf("S%d receives %e %d\n", me, packet, zxid);
  if
  :: packet == SYNC ->
    property(commitsAreKept, CONTAINS(zxid, my.committed));
    my.state = SYNCING;
    my.flushed = my.flushed & zxid; /* TRUNC */
    my.log = zxid;
    my.received = zxid
  :: packet == PROPOSAL ->
    my.received = zxid;
    if :: my.state == SERVING -> my.log = zxid :: else fi
  :: packet == COMMIT ->
    my.log = my.log | zxid;
    if :: my.state == SERVING -> commit(zxid) :: else fi
  :: packet == UPTODATE ->
    my.state = SERVING;
    commit(my.log);
    my.log = my.received
  :: packet == DURABLE && my.state == SERVING -> my.durableOnLeader = zxid; commitEarly()
  :: packet == DURABLE && my.state != SERVING -> endTerm() /* a protocol error */
  fi
}

inline storeCurrentEpoch() {
  printf("S%d stores currentEpoch %d\n", me, my.acceptedEpoch);
  my.currentEpoch = my.acceptedEpoch
}

inline acknowledgeNewLeader() {
#ifndef WITHOUT_STORED_EPOCH
  storeCurrentEpoch();
#endif
  my.state = SYNCED;
  sendToLeader(ACK_NEWLEADER, 0)
}

/* ---- Every server ---- */

inline flush(history) {
  my.flushed = history;
  printf("S%d flushes %d\n", me, my.flushed);
  if
  :: my.state == LEADING -> leaderFlushed()
  :: my.state == SYNCED || my.state == SERVING -> sendToLeader(ACK, my.flushed); commitEarly()
  :: else
  fi
}

/* A server flushes its log before it votes again. The packets that it has sent can still arrive. */
inline endTerm() {
  /* If the leader has no ACK to count, it does not matter when it notices. That saves states. */
  if
  :: IS_FOLLOWER(me) && len(myLink.inbox) == 0 && myLink.acked == 0 -> close(myLink)
  :: else
  fi;
  my.flushed = my.log;
  my.state = LOOKING;
  my.leader = 0;
  my.received = 0;
  my.durableOnLeader = 0;
  discard(my.inbox);
  my.committedLog = 0;
  my.link[NEXT].announced = 0;
  my.link[PREVIOUS].announced = 0;
  close(my.link[NEXT]);
  close(my.link[PREVIOUS])
}

inline crashAndRestart() {
  printf("S%d crashes, and restarts with history %d\n", me, my.flushed);
  my.log = my.flushed;
  my.committed = my.committed & my.flushed;
  endTerm()
}

#ifdef PROMPT
#define WHEN(condition) !CAN_RECEIVE(0) && !CAN_RECEIVE(1) && !CAN_RECEIVE(2) && (condition)
#else
#define WHEN(condition) (condition)
#endif

/* Each line is one step, which a server can take whenever the condition before the arrow holds. */
#define STEPS_WITH(peer) \
  :: d_step { WHEN(CAN_BE_ELECTED_BY(peer)) -> beElected(peer) } \
  :: d_step { WHEN(CAN_JOIN(peer)) -> join(peer) } \
  :: d_step { WHEN(CAN_ADMIT(peer)) -> admit(peer) } \
  :: d_step { WHEN(len(my.link[peer].inbox) > 0) -> receiveFrom(peer) } \
  :: d_step { WHEN(my.link[peer].phase != CLOSED) -> disconnect(peer) }

active [3] proctype voter() {
  do
  STEPS_WITH(NEXT)
  STEPS_WITH(PREVIOUS)
  :: d_step { WHEN(CAN_BE_ELECTED_BY(me)) -> beElected(me) }
  :: d_step { WHEN(my.state == LEADING && writes < WRITES) -> propose() }
  :: d_step { CAN_RECEIVE(me) -> receive() }
  :: d_step { WHEN(my.state == SYNCING && my.flushed == my.log) -> acknowledgeNewLeader() }
#ifdef WITHOUT_STORED_EPOCH
  :: d_step { WHEN((my.state == SYNCED || my.state == SERVING) && my.currentEpoch != my.acceptedEpoch) -> storeCurrentEpoch() }
#endif
  /* An fsync covers the next transaction, or all of them. */
  :: d_step { WHEN(my.flushed != my.log) -> flush(EXTENDED(my.flushed)) }
  :: d_step { WHEN(EXTENDED(my.flushed) != my.log) -> flush(my.log) }
  :: d_step { WHEN(my.state != LOOKING) -> printf("S%d ends its term\n", me); endTerm() }
  /* With a flushed log, a crash is the same as the end of a term. */
  :: d_step { WHEN(my.flushed != my.log) -> crashAndRestart() }
  od
}
