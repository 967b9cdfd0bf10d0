/*
 * One session across leader changes: held connections, resumptions, replayed requests and write streams.
 * The argument in words is in docs/internals/held-connections.md and docs/internals/write-resolution.md.
 *
 * Properties
 *   atMostOnce        A write is committed at most once.
 *   inOrder           Writes are committed and answered in the order of their calls.
 *   notLost           An acknowledged write is in the history of every later leader.
 *   ruledOutStaysOut  A write that a read or a resolution has shown to be absent is never committed. A client that
 *                     is told "expired" reads with a new session.
 *   noRevival         No session is resumed whose end was committed before the ConnectRequest.
 *
 * Zab is abstract. There is one history, and a commit point. An election keeps the committed part and any prefix of the
 * tail, which covers every quorum of three voters. Each member applies the history at its own pace, and notices the end of
 * its term arbitrarily late. Requests wait arbitrarily long in the client's socket and on the link to the leader. The
 * client can give up a connection at any time, and the member never learns of that.
 *
 * Bounds: 3 members, WRITES writes, CONNECTIONS connections and EPOCHS epochs.
 *
 * Left out: time, watches, authentication, local sessions, reconfig, other sessions, and members without the capabilities.
 * The leader's own clients behave like those of a learner with a fast link. A member that rejoins in the same epoch, or
 * restarts, closes its connections, which is always safe. A request may be replayed any number of times, although the
 * code allows it once. The PING round before an early ConnectResponse is one step, which only the current leader can take.
 *
 * Configurations
 *   STREAMS           The client resolves its writes with write streams. Otherwise it reads to find out what has applied.
 *   BLIND             The client goes on writing as soon as it has its ConnectResponse, and does not read.
 *   OBSERVER_MASTER   The members are an observer master and its observers, which are one owner to the leader.
 *   EXPIRY            The leader can expire the session.
 *
 * Requests and transactions appear in a trace as the numbers that are defined below.
 *
 * @check reads -DCONNECTIONS=3
 * @check blind -DBLIND -DCONNECTIONS=3
 * @check streams -DSTREAMS
 * @check streams-moving-twice -DSTREAMS -DCONNECTIONS=3 -DWRITES=1
 * @check observers -DOBSERVER_MASTER -DCONNECTIONS=3
 * @check observer-streams -DOBSERVER_MASTER -DSTREAMS
 * @check expiry -DEXPIRY
 * @witness replayIsAcknowledged -DSTREAMS
 * @rule -DWITHOUT_QUORUM_COMMIT violates notLost in "a follower loses power before a proposal is on its disk"
 * @rule -DWITHOUT_CLOSE_ON_TRANSACTION violates atMostOnce in "a transaction of the session does not end the hold"
 * @rule -DWITHOUT_SAME_TREE violates atMostOnce in "a write that a snapshot contains is replayed"
 * @rule -DWITHOUT_CATCH_UP violates atMostOnce in "a connection continues before its member has the leader's history"
 * @rule -DWITHOUT_OWNER_CHECK violates ruledOutStaysOut in "the leader accepts a replay from a server that the session has left"
 * @rule -DWITHOUT_MOVED_NOT_HELD violates inOrder in "a connection whose session has moved is held"
 * @rule -DWITHOUT_READS_WAIT violates ruledOutStaysOut in "a read is answered before the record is applied"
 * @rule -DWITHOUT_RESUMING_NOT_HELD violates ruledOutStaysOut in "a connection is held before its record is applied"
 * @rule -DWITHOUT_EXPIRED_WAITS -DEXPIRY violates ruledOutStaysOut in "a closing session is reported as expired early"
 * @rule -DWITHOUT_QUORUM_CHECK -DEXPIRY violates noRevival in "the leader answers a resumption without a quorum"
 * @rule -DWITHOUT_ONE_OWNER_RULE -DOBSERVER_MASTER violates ruledOutStaysOut in "a write is replayed behind an observer master"
 * @rule -DWITHOUT_REOPEN -DSTREAMS violates atMostOnce in "the member drops the stream"
 * @rule -DWITHOUT_SEGMENT_DROP -DSTREAMS violates atMostOnce in "the first write of a segment keeps the older segments"
 * @rule -DWITHOUT_REOPEN_MOVED_CHECK -DSTREAMS -DOBSERVER_MASTER violates atMostOnce in "a stream is reopened after its session has moved"
 */

#include "properties.h"

#ifndef WRITES
#define WRITES 2
#endif
#ifndef CONNECTIONS
#define CONNECTIONS 2
#endif
#ifndef EPOCHS
#define EPOCHS 3
#endif
#define MEMBERS 3
#define MAX_HISTORY 16
#define MAX_INPUT (WRITES + 1)
#define NONE 255

/* Requests and transactions. The numbers 1 to WRITES are the client's writes. */
#define READ 10
#define OPEN 11    /* openStream */
#define REOPEN 12  /* the member's own openStream */
#define RECORD 13  /* REVALIDATE, and the record of the resumption */
#define REFUSED 14 /* SESSIONMOVED or SESSIONEXPIRED */
#define EXPIRE 15  /* closeSession */
#define isWrite(kind) (kind >= 1 && kind <= WRITES)
#define opensStream(kind) (kind == OPEN || kind == REOPEN)

/* A zxid is a position in the history, from 1. So 0 is free to mean "none". */
#define NO_STREAM 0
#define STALE 100
#define REOPENING 101

mtype = { closed, requested, claimed, open, held };
mtype = { unsent, inFlight, acknowledged, inDoubt, ruledOut, unknown };

typedef Txn {
  byte kind;
  byte epoch;
  byte origin;   /* the connection whose request it is */
  bit isReplay
};

typedef Member {
  byte epoch;    /* the epoch in which it serves; 0 between terms */
  byte applied
};

typedef Connection {
  mtype state = closed;
  byte member;
  byte input[MAX_INPUT]; /* unanswered requests, oldest first */
  byte length;
  byte submitted;        /* how many of them are in progress */
  byte replays;          /* how many of them were in progress in an earlier term */
  byte record;           /* the zxid of its own resumption */
  bit hasMoved;
  byte stream
};

/* Zab */
Txn history[MAX_HISTORY + 1];
byte last, committed;
byte epoch = 1;
byte initial;              /* the end of the leader's initial history */

/* The leader's record of the session. A new leader knows neither owner nor stream. */
byte owner = NONE;
byte stream;
byte expiry;               /* the zxid of closeSession */

Member members[MEMBERS];
Connection connections[CONNECTIONS];
chan link[MEMBERS] = [8] of { byte, byte, byte, bit }; /* to the leader: kind, origin, stream, isReplay */

/* The client */
byte current;              /* its connection */
mtype status[WRITES + 1] = unsent;
byte anchor;
bit isRecovering;          /* it has resumed the session, and does not know yet what has applied */
bit wasExpiredAtConnect;

/* Temporary values, which are no part of the state. */
hidden byte i, j, zxid, segmentEnd, isKnown, isOpened;

#define C connections[c]
#define M members[connections[c].member]
#define isLive(c) (connections[c].state != closed)
#define isResuming(c) (members[connections[c].member].applied < connections[c].record)

#ifdef OBSERVER_MASTER
#define ownerOf(member) 0
#else
#define ownerOf(member) member
#endif

inline close(c) {
  printf("connection %d is closed\n", c);
  C.state = closed;
  for (i : 0 .. MAX_INPUT - 1) { C.input[i] = 0 }
  C.length = 0; C.submitted = 0; C.replays = 0; C.record = 0; C.hasMoved = false; C.stream = NO_STREAM;
  M.applied = 0
}

/* Sets `zxid` to the position of a write among the first `upTo` transactions, or to 0. */
inline find(write, upTo) {
  zxid = 0;
  for (j : 1 .. upTo) {
    if :: history[j].kind == write -> zxid = j :: else fi
  }
}

/* ------------------------------------------------------------------------------------------------------------ Zab */

inline propose(what, from, replay) {
  printf("the leader proposes %d for connection %d at zxid %d\n", what, from, last + 1);
  last++;
  history[last].kind = what; history[last].epoch = epoch; history[last].origin = from; history[last].isReplay = replay
}

inline checkCommit(write) {
  find(write, committed);
  property(atMostOnce, zxid == 0);
#if defined(OBSERVER_MASTER) && !defined(STREAMS)
  /* As on Apache, a write that is merely delayed can apply after its client has moved within one owner. */
  property(ruledOutStaysOut, status[write] != ruledOut || !history[committed + 1].isReplay)
#else
  property(ruledOutStaysOut, status[write] != ruledOut);
  for (i : write + 1 .. WRITES) {
    find(i, committed);
    property(inOrder, zxid == 0)
  }
#endif
}

inline commit() {
  printf("zxid %d is committed\n", committed + 1);
  if :: isWrite(history[committed + 1].kind) -> checkCommit(history[committed + 1].kind) :: else fi;
  committed++
}

inline loseLastProposal() {
  printf("zxid %d is lost\n", last);
  if :: expiry == last -> expiry = 0 :: else fi;
  history[last].kind = 0; history[last].epoch = 0; history[last].origin = 0; history[last].isReplay = false;
  last--
}

/* A leader is established, so what has survived is committed. Forwarded requests end with their links. */
inline establishLeader() {
  printf("the leader of epoch %d is established\n", epoch + 1);
  do :: committed < last -> commit() :: else -> break od;
  epoch++; initial = last; owner = NONE; stream = NO_STREAM;
  for (i : 0 .. MEMBERS - 1) {
    do :: len(link[i]) > 0 -> link[i]?_, _, _, _ :: else -> break od
  }
  for (i : 1 .. WRITES) {
    find(i, last);
    property(notLost, status[i] != acknowledged || zxid != 0)
  }
}

/* --------------------------------------------------------------------------------------------------------- Leader */

inline handleRevalidate(m, c) {
  propose(RECORD, c, false);
  if :: expiry == 0 -> owner = ownerOf(m) :: else fi;
  if :: C.state == requested -> C.state = claimed; C.record = last :: else fi
}

inline handleWrite(m, c) {
  if :: owner == NONE -> owner = ownerOf(m) :: else fi;
  if
  :: expiry != 0 -> propose(REFUSED, c, false)
#ifndef WITHOUT_OWNER_CHECK
  :: expiry == 0 && owner != ownerOf(m) -> propose(REFUSED, c, false)
#endif
  :: else ->
    if
    :: opensStream(kind) -> propose(kind, c, false); stream = last
    :: isWrite(kind) && writeStream != NO_STREAM && writeStream != stream -> propose(REFUSED, c, false)
    :: else -> propose(kind, c, replay)
    fi
  fi
}

inline receiveFrom(m) {
  link[m]?kind, origin, writeStream, replay;
  if
  :: kind == RECORD -> handleRevalidate(m, origin)
  :: else -> handleWrite(m, origin)
  fi;
  kind = 0; origin = 0; writeStream = 0; replay = 0
}

/* A leader that has been replaced gets no quorum, neither for a PING nor for the record. It knows of no later expiry. */
#define isCurrent(c) (members[connections[c].member].epoch == epoch)
#ifdef WITHOUT_QUORUM_CHECK
#define mayAnswerValid(c) (connections[c].state == claimed && (expiry == 0 || !isCurrent(c)))
#else
#define mayAnswerValid(c) (connections[c].state == claimed && expiry == 0 && isCurrent(c))
#endif

#ifdef WITHOUT_EXPIRED_WAITS
#define mayAnswerExpired(c) (connections[c].state == claimed && expiry != 0 && isCurrent(c))
#else
#define mayAnswerExpired(c) (connections[c].state == claimed && expiry != 0 && !isResuming(c))
#endif

/* --------------------------------------------------------------------------------------------------------- Client */

inline send(request) {
  printf("the client sends request %d on connection %d\n", request, current);
  if
  :: isLive(current) -> connections[current].input[connections[current].length] = request; connections[current].length++
  :: else
  fi
}

inline sendNextWrite() {
  for (i : 1 .. WRITES) {
    if
#ifdef STREAMS
    :: status[i] == unsent || status[i] == ruledOut -> status[i] = inFlight; send(i); break
#else
    :: status[i] == unsent -> status[i] = inFlight; send(i); break
#endif
    :: else
    fi
  }
  skip /* a loop cannot be the last statement of a d_step */
}

/* Gives up the connection, and sends a ConnectRequest to member m. */
inline reconnect(m) {
  printf("the client gives up its connection, and resumes its session on member %d\n", m);
  for (i : 1 .. WRITES) {
    if :: status[i] == inFlight -> status[i] = inDoubt :: else fi
  }
  for (j : 0 .. current) {
    if :: isLive(j) && connections[j].member == m -> close(j) :: else fi
  }
  current++;
  isRecovering = true;
  wasExpiredAtConnect = expiry != 0 && expiry <= committed;
  connections[current].member = m;
  members[m].applied = committed
}

inline onConnectResponse(c) {
  printf("connection %d gets its ConnectResponse\n", c);
  C.state = open;
  if
  :: c == current ->
    property(noRevival, !wasExpiredAtConnect);
#ifdef STREAMS
    send(OPEN)
#elif defined(BLIND)
    isRecovering = false
#else
    send(READ)
#endif
  :: else
  fi
}

inline onReadReply(count) {
  printf("the client reads the state at zxid %d\n", count);
  for (i : 1 .. WRITES) {
    find(i, count);
    if :: status[i] == inDoubt -> status[i] = (zxid == 0 -> ruledOut : acknowledged) :: else fi
  }
  isRecovering = false
}

/* The outcome history of the member that has applied the client's OPEN at `fence`, and what the client concludes. */
inline onOpenReply(fence) {
  printf("the client resolves its writes with the anchor %d\n", anchor);
  segmentEnd = anchor;
  do
  :: history[segmentEnd + 1].epoch == history[anchor].epoch && !opensStream(history[segmentEnd + 1].kind) -> segmentEnd++
  :: else -> break
  od;
  isKnown = true;
#ifndef WITHOUT_SEGMENT_DROP
  /* The first write of a later segment drops this one. */
  isOpened = false;
  for (i : segmentEnd + 1 .. fence) {
    isOpened = opensStream(history[i].kind) || (isOpened && history[i].epoch == history[i - 1].epoch);
    isKnown = isKnown && !(isOpened && isWrite(history[i].kind))
  }
#endif
  for (i : 1 .. WRITES) {
    find(i, segmentEnd);
    if
    :: status[i] == inDoubt -> status[i] = (isKnown -> (zxid > anchor -> acknowledged : ruledOut) : unknown)
    :: else
    fi
  }
  anchor = fence;
  isRecovering = false
}

/* --------------------------------------------------------------------------------------------------------- Member */

inline forward(c, what, again) {
  printf("member %d forwards request %d of connection %d\n", C.member, what, c);
  if :: M.epoch == epoch -> link[C.member]!what, c, C.stream, again :: else fi
}

inline removeAnswered(c) {
  for (i : 1 .. MAX_INPUT - 1) { C.input[i - 1] = C.input[i] }
  C.input[MAX_INPUT - 1] = 0;
  C.length--;
  if :: C.submitted > 0 -> C.submitted-- :: else fi;
  if :: C.replays > 0 -> C.replays-- :: else fi
}

#define nextRequest(c) connections[c].input[connections[c].submitted]
#define maySubmit(c) (connections[c].state == open && connections[c].submitted < connections[c].length && \
  nextRequest(c) != READ && connections[c].stream != REOPENING)

inline submit(c) {
  if
  :: C.stream == STALE -> C.stream = REOPENING; forward(c, REOPEN, false)
  :: else -> forward(c, nextRequest(c), C.submitted < C.replays); C.submitted++
  fi
}

#ifdef WITHOUT_READS_WAIT
#define mayRead(c) (connections[c].state == open && connections[c].input[0] == READ)
#else
#define mayRead(c) (connections[c].state == open && connections[c].input[0] == READ && !isResuming(c))
#endif

inline answerRead(c) {
  if :: c == current -> onReadReply(M.applied) :: else fi;
  removeAnswered(c)
}

inline onOwnTransaction(c, txn) {
  if
  :: txn.kind == REFUSED -> close(c)
  :: txn.kind == REOPEN ->
    if
#ifndef WITHOUT_REOPEN_MOVED_CHECK
    :: C.hasMoved -> close(c)
#endif
    :: else -> C.stream = M.applied
    fi
  :: txn.kind == OPEN ->
    C.stream = M.applied;
    if :: c == current -> onOpenReply(M.applied) :: else fi;
    removeAnswered(c)
  :: isWrite(txn.kind) ->
    property(inOrder, C.input[0] == txn.kind);
    witness(replayIsAcknowledged, txn.isReplay && c == current);
    if
    :: c == current ->
      status[txn.kind] = acknowledged;
#ifdef STREAMS
      anchor = M.applied
#endif
    :: else
    fi;
    removeAnswered(c)
  :: else
  fi
}

#ifdef WITHOUT_QUORUM_COMMIT
#define APPLICABLE last
#else
#define APPLICABLE committed
#endif

/* A serving member gets only the commits of its own leader. */
#define mayApply(c) (isLive(c) && members[connections[c].member].applied < APPLICABLE && \
  (connections[c].state == held || history[members[connections[c].member].applied + 1].epoch <= members[connections[c].member].epoch))

inline apply(c) {
  printf("member %d applies zxid %d\n", C.member, M.applied + 1);
  M.applied++;
  if
  :: C.state == held ->
#ifndef WITHOUT_CLOSE_ON_TRANSACTION
    close(c)
#else
    skip
#endif
  :: C.state == open && history[M.applied].kind == EXPIRE -> close(c)
  :: else ->
    if
    :: history[M.applied].origin == c -> onOwnTransaction(c, history[M.applied])
    :: history[M.applied].origin != c && history[M.applied].kind == RECORD && C.record != 0 && M.applied > C.record ->
      C.hasMoved = true
    :: else
    fi
  fi
}

#define hasLostLeader(c) (isLive(c) && connections[c].state != held && !isCurrent(c))

inline endTerm(c) {
  printf("the term of member %d ends\n", C.member);
  M.epoch = 0;
  if
  :: C.state != open -> close(c)
#ifndef WITHOUT_MOVED_NOT_HELD
  :: C.hasMoved -> close(c)
#endif
#ifndef WITHOUT_RESUMING_NOT_HELD
  :: isResuming(c) -> close(c)
#endif
#if defined(OBSERVER_MASTER) && !defined(WITHOUT_ONE_OWNER_RULE)
  :: C.submitted > 0 -> close(c)
#endif
  :: else ->
    C.state = held;
    C.replays = (C.submitted > C.replays -> C.submitted : C.replays);
    C.submitted = 0;
    /* What marks the connection as resuming belongs to the term. */
    C.record = (isResuming(c) -> M.applied : C.record)
  fi
}

/* SNAP or TRUNC: the new tree has transactions that the member has not applied one by one. */
inline replaceTree(c) {
  printf("member %d replaces its tree\n", C.member);
#ifdef WITHOUT_SAME_TREE
  M.applied = committed
#else
  close(c)
#endif
}

#ifdef WITHOUT_CATCH_UP
#define mayContinue(c) (connections[c].state == held)
#else
#define mayContinue(c) (connections[c].state == held && members[connections[c].member].applied >= initial)
#endif

inline continueHeld(c) {
  printf("connection %d continues\n", c);
  M.epoch = epoch;
  C.state = open;
#ifdef WITHOUT_REOPEN
  C.stream = NO_STREAM
#else
  C.stream = (C.stream == NO_STREAM -> NO_STREAM : STALE)
#endif
}

inline answerExpired(c) {
  printf("connection %d is told that the session has expired\n", c);
  if :: c == current -> onReadReply(committed) :: else fi;
  close(c)
}

/* The steps that a member can take for its connection c. */
#define STEPS_FOR(c) \
  :: d_step { maySubmit(c) -> submit(c) } \
  :: d_step { mayRead(c) -> answerRead(c) } \
  :: d_step { mayApply(c) -> apply(c) } \
  :: d_step { mayAnswerValid(c) -> onConnectResponse(c) } \
  :: d_step { mayAnswerExpired(c) -> answerExpired(c) } \
  :: d_step { hasLostLeader(c) -> endTerm(c) } \
  :: d_step { connections[c].state == held -> replaceTree(c) } \
  :: d_step { mayContinue(c) -> continueHeld(c) }

/* ----------------------------------------------------------------------------------------------------- Executions */

/* The members are alike, so connection n need only try the first n + 1 of them. */
#define mayReconnectTo(m) (current + 1 < CONNECTIONS && m <= current + 1)

inline resumeOn(m) {
  reconnect(m);
  members[m].epoch = epoch;
  connections[current].state = requested;
  link[m]!RECORD, current, NO_STREAM, false
}

/* The member still follows a leader that has been replaced, and that takes the session for valid. */
inline resumeUnderReplacedLeader(m) {
  reconnect(m);
  members[m].epoch = epoch - 1;
  connections[current].state = claimed;
  connections[current].record = MAX_HISTORY
}

active proctype session() {
  byte kind, origin, writeStream;
  bit replay;

  /* The session is open on member 0. Its first transaction stands for createSession, or for its first openStream. */
  d_step {
    propose(OPEN, 0, false);
    committed = 1; initial = 1; owner = 0;
    members[0].epoch = 1; members[0].applied = 1;
    connections[0].state = open; connections[0].record = 1;
#ifdef STREAMS
    stream = 1; anchor = 1; connections[0].stream = 1
#endif
  }

end:
  do
  :: d_step { !isRecovering -> sendNextWrite() }
  :: d_step { mayReconnectTo(0) -> resumeOn(0) }
  :: d_step { mayReconnectTo(1) -> resumeOn(1) }
  :: d_step { mayReconnectTo(2) -> resumeOn(2) }

  STEPS_FOR(0)
  STEPS_FOR(1)
#if CONNECTIONS > 2
  STEPS_FOR(2)
#endif

  :: d_step { len(link[0]) > 0 -> receiveFrom(0) }
  :: d_step { len(link[1]) > 0 -> receiveFrom(1) }
  :: d_step { len(link[2]) > 0 -> receiveFrom(2) }
  :: d_step { committed < last -> commit() }
  :: atomic {
    epoch < EPOCHS ->
    do
    :: d_step { last > committed -> loseLastProposal() }
    :: break
    od;
    skip;
    d_step { establishLeader(); skip }
  }
#ifdef EXPIRY
  :: d_step { expiry == 0 -> propose(EXPIRE, NONE, false); expiry = last }
  :: d_step { mayReconnectTo(1) && epoch > 1 -> resumeUnderReplacedLeader(1) }
#endif
  od
}
