/* link-delay: a TCP proxy on loopback that delays the data in both directions.
 *
 *   cc -std=gnu23 -O2 -o link-delay link-delay.c
 *
 * Node.js timers have a resolution of 1 ms, which is too coarse for a delay of 1 ms, and netem needs privileges and a
 * kernel module. This program sleeps in ppoll until the next chunk is due.
 *
 * It reads one command at a time from its standard input, answers each with one line, and exits when the input ends:
 *
 *   forward PORT   listen on a free port, forward its connections to PORT, and print the free port
 *   delay MICROS   set the delay per direction, which is 0 at first, and print it
 *
 * Writes block and the queue is limited only by the delay, so it suits light loads.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { MAX_SLOTS = 128, READ_BYTES = 1 << 16, CONNECT_ATTEMPTS = 100, CONNECT_PAUSE_US = 10000 };
#define SECOND_NS 1000000000ll

/* Slots are allocated in pairs, so `slot ^ 1` is the other side of a connection. Slot 0 is the standard input. */
static struct {
  bool is_used, has_ended;
  /* `target_port` is set only for a listener. */
  int fd, target_port;
} slots[MAX_SLOTS] = {{.is_used = true}};
static struct pollfd polled[MAX_SLOTS];
static int slot_count = 2;

/* Data that waits for its delay, in the order of arrival. An empty chunk is the end of a stream. */
static struct chunk {
  struct chunk *next;
  int64_t due_ns;
  int to;
  size_t length;
  char bytes[];
} *first, *last;
static int64_t delay_ns;

static _Noreturn void fail(const char *message) {
  fprintf(stderr, "link-delay: %s\n", message);
  exit(1);
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}

static struct sockaddr_in loopback(int port) {
  return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static int free_pair(void) {
  int slot = 2;
  while (slot < slot_count && slots[slot].is_used) slot += 2;
  if (slot == MAX_SLOTS) fail("too many connections");
  if (slot == slot_count) slot_count += 2;
  return slot;
}

static void use_slot(int slot, int fd, int target_port) {
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  slots[slot].is_used = true;
  slots[slot].has_ended = false;
  slots[slot].fd = fd;
  slots[slot].target_port = target_port;
  polled[slot] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static int listen_for(int target_port) {
  struct sockaddr_in address = loopback(0);
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, 16) != 0) fail("failed to listen");
  getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof address});
  use_slot(free_pair(), fd, target_port);
  return ntohs(address.sin_port);
}

static void run_command(void) {
  char line[64];
  int value;
  if (fgets(line, sizeof line, stdin) == NULL) exit(0);
  if (sscanf(line, "forward %d", &value) == 1) value = listen_for(value);
  else if (sscanf(line, "delay %d", &value) == 1) delay_ns = value * 1000ll;
  else fail("unknown command; expected \"forward PORT\" or \"delay MICROS\"");
  printf("%d\n", value);
  fflush(stdout);
}

/* A follower may connect before its leader listens. It would retry a refused connection, so the proxy does too. */
static int connect_to(int port) {
  struct sockaddr_in address = loopback(port);
  for (int attempt = 0; attempt < CONNECT_ATTEMPTS; attempt++) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0) return fd;
    close(fd);
    usleep(CONNECT_PAUSE_US);
  }
  return -1;
}

static void accept_connection(int listener) {
  int client = accept(slots[listener].fd, NULL, NULL);
  if (client < 0) return;
  int server = connect_to(slots[listener].target_port);
  if (server < 0) {
    close(client);
    return;
  }
  int slot = free_pair();
  use_slot(slot, client, 0);
  use_slot(slot ^ 1, server, 0);
}

static void receive(int slot, int64_t arrived_ns) {
  static char bytes[READ_BYTES];
  ssize_t length = read(slots[slot].fd, bytes, sizeof bytes);
  if (length <= 0) {
    length = 0;
    polled[slot].fd = -1;
  }
  struct chunk *chunk = malloc(sizeof *chunk + length);
  if (chunk == NULL) fail("out of memory");
  *chunk = (struct chunk){.due_ns = arrived_ns + delay_ns, .to = slot ^ 1, .length = length};
  memcpy(chunk->bytes, bytes, length);
  if (first == NULL) first = chunk;
  else last->next = chunk;
  last = chunk;
}

static void end_stream(int to) {
  shutdown(slots[to].fd, SHUT_WR);
  slots[to].has_ended = true;
  if (!slots[to ^ 1].has_ended) return;
  close(slots[to].fd);
  close(slots[to ^ 1].fd);
  slots[to].is_used = slots[to ^ 1].is_used = false;
}

static void send_due_chunks(void) {
  while (first != NULL && first->due_ns <= now_ns()) {
    struct chunk *chunk = first;
    first = chunk->next;
    /* If a send fails, the next read of that socket ends the connection. */
    if (chunk->length > 0) send(slots[chunk->to].fd, chunk->bytes, chunk->length, MSG_NOSIGNAL);
    else end_stream(chunk->to);
    free(chunk);
  }
}

int main(void) {
  /* By default, the kernel may extend each sleep by 50 microseconds. */
  prctl(PR_SET_TIMERSLACK, 1);
  for (int slot = 0; slot < MAX_SLOTS; slot++) polled[slot].fd = -1;
  polled[0] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
  for (;;) {
    send_due_chunks();
    int64_t wait_ns = first == NULL ? 0 : first->due_ns - now_ns();
    if (wait_ns < 0) continue;
    struct timespec timeout = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
    if (ppoll(polled, slot_count, first == NULL ? NULL : &timeout, NULL) <= 0) continue;
    int64_t arrived_ns = now_ns();
    for (int slot = 0; slot < slot_count; slot++) {
      if (polled[slot].revents == 0) continue;
      if (slot == 0) run_command();
      else if (slots[slot].target_port != 0) accept_connection(slot);
      else receive(slot, arrived_ns);
    }
  }
}
