/* Creates a node with the C client and prints its owner: "x509:CN=bob", "anonymous" or "refused".
   Arguments: host:port, path, and "tls", CA file, certificate, key; or "sasl", mechanism, host, user, password file. */

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <zookeeper.h>

static const int timeout_ms = 20000;
static volatile int state, has_failed;

static void watch(zhandle_t *zh, int type, int new_state, const char *path, void *context) {
    if (type == ZOO_SESSION_EVENT) state = new_state;
}

/* The client retries forever, and only its log shows that the server closed the connection. */
static void listen_to_log(const char *line) {
    if (strstr(line, "retcode=") != NULL || strstr(line, "SASL authentication failed") != NULL) has_failed = 1;
}

static zhandle_t *begin(int argc, char **argv) {
    const char *address = argv[1];
    if (argc > 6 && strcmp(argv[3], "tls") == 0) {
        char files[4096];
        snprintf(files, sizeof files, "%s,%s,%s,", argv[4], argv[5], argv[6]);
        return zookeeper_init_ssl(address, files, watch, 10000, NULL, NULL, 0);
    }
    if (argc > 7 && strcmp(argv[3], "sasl") == 0) {
        const char *user = argv[6][0] == 0 ? NULL : argv[6];
        sasl_client_init(NULL);
        zoo_sasl_params_t params = {
            .service = "zookeeper",
            .host = argv[5],
            .mechlist = argv[4],
            .callbacks = zoo_sasl_make_basic_callbacks(user, NULL, argv[7]),
        };
        return zookeeper_init_sasl(address, watch, 10000, NULL, NULL, 0, listen_to_log, &params);
    }
    return zookeeper_init2(address, watch, 10000, NULL, NULL, 0, listen_to_log);
}

static void print_owner(zhandle_t *zh, const char *path) {
    struct ACL_vector acl;
    struct Stat stat;
    int rc = zoo_create(zh, path, "", 0, &ZOO_CREATOR_ALL_ACL, 0, NULL, 0);
    if (rc == ZINVALIDACL) {
        puts("anonymous");
    } else if (rc != ZOK) {
        puts(rc == ZAUTHFAILED || rc == ZCONNECTIONLOSS || rc == ZSESSIONCLOSEDREQUIRESASLAUTH ? "refused" : zerror(rc));
    } else if ((rc = zoo_get_acl(zh, path, &acl, &stat)) != ZOK) {
        puts(zerror(rc));
    } else {
        for (int i = 0; i < acl.count; i++) printf("%s:%s\n", acl.data[i].id.scheme, acl.data[i].id.id);
    }
}

int main(int argc, char **argv) {
    /* OpenSSL may write after the server has closed the connection. */
    signal(SIGPIPE, SIG_IGN);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    zhandle_t *zh = begin(argc, argv);
    if (zh == NULL) {
        puts("cannot begin");
        return 1;
    }
    zoo_set_log_callback(zh, listen_to_log);
    struct timespec pause = {0, 10 * 1000000};
    for (int waited = 0; waited < timeout_ms && state != ZOO_CONNECTED_STATE; waited += 10) {
        if (has_failed || zoo_state(zh) == ZOO_AUTH_FAILED_STATE) break;
        nanosleep(&pause, NULL);
    }
    if (state == ZOO_CONNECTED_STATE) print_owner(zh, argv[2]);
    else puts("refused");
    /* Skip zookeeper_close, which can block when the client is not connected. */
    fflush(stdout);
    _Exit(0);
}
