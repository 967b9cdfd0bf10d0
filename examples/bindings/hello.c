#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <zookeeper/zookeeper.h>

static void must(int code) {
  if (code == ZOK) return;
  fprintf(stderr, "%s\n", zerror(code));
  exit(1);
}

static void on_change(zhandle_t *zk, int type, int state, const char *path, void *changed) {
  if (type != ZOO_CHANGED_EVENT) return;
  printf("%s has changed\n", path);
  sem_post(changed);
}

int main(int argc, char **argv) {
  zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
  zhandle_t *zk = zookeeper_init(argv[1], nullptr, 30000, nullptr, nullptr, 0);
  if (zk == nullptr) must(ZBADARGUMENTS);
  must(zoo_create(zk, "/greeting", "hello", 5, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, nullptr, 0));

  sem_t changed;
  sem_init(&changed, 0, 0);
  char data[64];
  int length = sizeof data;
  struct Stat stat;
  must(zoo_wget(zk, "/greeting", on_change, &changed, data, &length, &stat));
  printf("read %.*s, version %d\n", length, data, stat.version);

  must(zoo_set(zk, "/greeting", "good evening", 12, stat.version));
  sem_wait(&changed);
  if (zoo_set(zk, "/greeting", "too late", 8, stat.version) == ZBADVERSION) puts("the old version is refused");
  must(zookeeper_close(zk));
}
