// Replaces the system's resolver through LD_PRELOAD. Every name that ends in ".test" has the address 127.0.0.1, and every
// address has the name "member.test". Once the file that DNS_OUTAGE_FILE names exists, a lookup blocks its thread forever.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
  __typeof__(getaddrinfo) *original = dlsym(RTLD_NEXT, "getaddrinfo");
  if (name == NULL || strstr(name, ".test") == NULL) return original(name, service, hints, result);
  while (access(getenv("DNS_OUTAGE_FILE"), F_OK) == 0) sleep(1);
  return original("127.0.0.1", service, hints, result);
}

int getnameinfo(const struct sockaddr *address, socklen_t size, char *host, socklen_t host_size, char *service,
                socklen_t service_size, int flags) {
  while (access(getenv("DNS_OUTAGE_FILE"), F_OK) == 0) sleep(1);
  snprintf(host, host_size, "member.test");
  snprintf(service, service_size, "0");
  return 0;
}
