// The network between the nodes: `proxy RULES HOST PORT…` listens once for each node's port and prints where.
//
// RULES is a mapped file of numbers, [from][to] in rows of 16: how many milliseconds bytes of that direction are late, or
// HOLD: they wait, as in a cable that is pulled out, and come late if anybody still listens. Nodes are counted from 1 and
// come from 127.0.0.10 + N; 0 is everybody else.
//
// After the rules, the file has two counters: all bytes, and the pieces in which MARKER can be read.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { WIDTH = 16, HOLD = -1, PIECE_MAX = 1 << 16, WAITING_MAX = 8 << 20 };
static _Atomic int32_t *rules;
static _Atomic int64_t *counters;
static in_addr_t host;

// One direction of a connection.
struct way {
    int from, to, source, sink;
    atomic_int *ends;
};

static int rule(int from, int to) { return atomic_load(&rules[from * WIDTH + to]); }

// Only one thread polls for each link. Each attempt to connect adds a thread, and all together would use up the CPU.
static pthread_mutex_t polling[WIDTH * WIDTH];

static void wait_while_held(int from, int to) {
    if (rule(from, to) != HOLD) return;
    pthread_mutex_lock(&polling[from * WIDTH + to]);
    while (rule(from, to) == HOLD) usleep(5000);
    pthread_mutex_unlock(&polling[from * WIDTH + to]);
}

static void pass(int from, int to) {
    int late = rule(from, to);
    if (late > 0) usleep(late * 1000);
    wait_while_held(from, to);
}

// Bytes on their way, in order. They are late by the same time however many there are.
struct piece {
    struct piece *next;
    int64_t due;
    ssize_t size;
    char bytes[];
};

static int64_t now(void) {
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    return at.tv_sec * 1000000000LL + at.tv_nsec;
}

// Whether all of them have arrived.
static int arrive(int sink, const char *bytes, ssize_t size) {
    ssize_t sent = 0, more = 0;
    while (sent < size && (more = send(sink, bytes + sent, size - sent, MSG_NOSIGNAL)) > 0) sent += more;
    return sent == size;
}

static void *carry(void *argument) {
    struct way way = *(struct way *)argument;
    free(argument);
    char *bytes = malloc(PIECE_MAX);
    struct piece *first = NULL, **last = &first;
    ssize_t got = 1, waiting = 0;
    int heard = 1;
    while (heard && (got > 0 || first)) {
        int64_t wait = first ? first->due - now() : 0;
        if (first && wait <= 0) {
            wait_while_held(way.from, way.to);
            heard = arrive(way.sink, first->bytes, first->size);
            struct piece *done = first;
            waiting -= done->size;
            if (!(first = done->next)) last = &first;
            free(done);
            continue;
        }
        struct pollfd source = {.fd = way.source, .events = POLLIN};
        int full = got <= 0 || waiting > WAITING_MAX;
        if (first && ppoll(&source, !full, &(struct timespec){wait / 1000000000, wait % 1000000000}, NULL) <= 0) continue;
        if ((got = recv(way.source, bytes, PIECE_MAX, 0)) <= 0) continue;
        atomic_fetch_add(&counters[0], got);
        if (memmem(bytes, got, MARKER, strlen(MARKER))) atomic_fetch_add(&counters[1], 1);
        int late = rule(way.from, way.to);
        struct piece *piece = malloc(sizeof *piece + got);
        *piece = (struct piece){NULL, now() + (late > 0 ? late * 1000000LL : 0), got};
        memcpy(piece->bytes, bytes, got);
        waiting += got;
        *last = piece;
        last = &piece->next;
    }
    free(bytes);
    while (first) {
        struct piece *lost = first;
        first = lost->next;
        free(lost);
    }
    if (!heard) {  // Nobody listens there: that news takes the way back.
        pass(way.to, way.from);
        shutdown(way.source, SHUT_RDWR);
    } else {
        pass(way.from, way.to);
        shutdown(way.sink, SHUT_WR);
    }
    if (atomic_fetch_add(way.ends, 1) == 1) {
        close(way.source);
        close(way.sink);
        free(way.ends);
    }
    return NULL;
}

static void begin(void *(*run)(void *), void *argument) {
    pthread_t thread;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 1 << 16);
    pthread_attr_setdetachstate(&small, PTHREAD_CREATE_DETACHED);
    if (pthread_create(&thread, &small, run, argument) != 0) abort();
}

struct accepted {
    int fd, node, to, port;
};

static void *join(void *argument) {
    struct accepted in = *(struct accepted *)argument;
    free(argument);
    pass(in.node, in.to);
    int out = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(in.port), .sin_addr.s_addr = host};
    if (connect(out, (struct sockaddr *)&at, sizeof at) != 0) {
        pass(in.to, in.node);
        close(out);
        close(in.fd);
        return NULL;
    }
    setsockopt(out, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(in.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    atomic_int *ends = calloc(1, sizeof *ends);
    struct way *there = malloc(sizeof *there), *back = malloc(sizeof *back);
    *there = (struct way){in.node, in.to, in.fd, out, ends};
    *back = (struct way){in.to, in.node, out, in.fd, ends};
    begin(carry, there);
    begin(carry, back);
    return NULL;
}

static void *serve(void *argument) {
    struct accepted *door = argument;
    for (;;) {
        struct sockaddr_in peer;
        socklen_t length = sizeof peer;
        int fd = accept4(door->fd, (struct sockaddr *)&peer, &length, SOCK_CLOEXEC);
        if (fd < 0) {
            usleep(1000);
            continue;
        }
        int node = (int)(ntohl(peer.sin_addr.s_addr) & 0xff) - 10;
        struct accepted *in = malloc(sizeof *in);
        *in = (struct accepted){fd, node > 0 && node < WIDTH ? node : 0, door->to, door->port};
        begin(join, in);
    }
    return NULL;
}

int main(int count, char **arguments) {
    signal(SIGPIPE, SIG_IGN);
    for (int link = 0; link < WIDTH * WIDTH; link++) pthread_mutex_init(&polling[link], NULL);
    int file = open(arguments[1], O_RDWR);
    rules = mmap(NULL, WIDTH * WIDTH * 4 + 16, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (file < 0 || rules == MAP_FAILED) return 1;
    counters = (_Atomic int64_t *)(rules + WIDTH * WIDTH);
    host = inet_addr(arguments[2]);
    for (int node = 1; node + 2 < count; node++) {
        struct accepted *door = malloc(sizeof *door);
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t length = sizeof at;
        *door = (struct accepted){socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), 0, node, atoi(arguments[node + 2])};
        if (bind(door->fd, (struct sockaddr *)&at, sizeof at) != 0 || listen(door->fd, 128) != 0) return 1;
        getsockname(door->fd, (struct sockaddr *)&at, &length);
        printf("%d\n", ntohs(at.sin_port));
        begin(serve, door);
    }
    fflush(stdout);
    // Ends with whoever started it.
    while (getchar() != EOF) {
    }
    return 0;
}
