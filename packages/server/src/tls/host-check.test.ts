import assert from "node:assert/strict";
import { test } from "node:test";
import { HostCheck } from "./host-check.ts";
import { type HostResolver, systemResolver } from "./host-resolver.ts";
import { issue } from "./testing/certificates.ts";

const forward: Readonly<Record<string, string[]>> = {
  "zk1.example": ["10.0.0.1", "2001:db8::1"],
  zk1: ["10.0.0.1"],
  "client.example": ["10.0.0.9"],
  "new.example": ["10.0.0.4"],
};
/** 10.0.0.4 has no PTR record, and those of 10.0.0.66 are forged. */
const reverse: Readonly<Record<string, string[]>> = {
  "10.0.0.1": ["service.example", "zk1.example"],
  "2001:db8:0:0:0:0:0:1": ["zk1.example"],
  "10.0.0.9": ["client.example"],
  "10.0.0.66": ["zk1.example", "gone.example"],
};
const resolver: HostResolver = {
  addressesOf: async (name) => forward[name] ?? [],
  namesOf: async (address) => reverse[address] ?? [],
};

const IP = Uint8Array.of(10, 0, 0, 1);
const address = (value: string) => (check: HostCheck) => check.matchesAddress(value);
const joiner = (value: string) => (check: HostCheck) => check.matchesJoiner(value);
const member =
  (...hosts: string[]) =>
  (check: HostCheck) =>
    check.matchesMember(hosts);

/** "matches by DNS" means that it matches only with `allowReverseDnsLookup`. */
type Outcome = "matches" | "matches by DNS" | "is refused";
type Case = readonly [title: string, host: string | Uint8Array, ask: (check: HostCheck) => Promise<boolean>, Outcome];

const cases: readonly Case[] = [
  ["a listed address", IP, address("10.0.0.1"), "matches"],
  ["another address", IP, address("10.0.0.9"), "is refused"],
  ["a forward-confirmed name", "zk1.example", address("10.0.0.1"), "matches by DNS"],
  ["a forward-confirmed name of an IPv6 address", "zk1.example", address("2001:db8:0:0:0:0:0:1"), "matches by DNS"],
  ["a PTR name that resolves to another address", "zk1.example", address("10.0.0.66"), "is refused"],
  ["a PTR name that does not resolve", "gone.example", address("10.0.0.66"), "is refused"],
  ["a confirmed name that is not in the certificate", "zk1.example", address("10.0.0.9"), "is refused"],
  ["a member's name without DNS records", "zk7.example", member("zk7.example"), "matches"],
  ["a member's name in another spelling", "zk7.example", member("ZK7.example."), "matches"],
  ["the second host of a member", "zk7.example", member("10.0.0.7", "zk7.example"), "matches"],
  ["a wildcard for a member", "*.nodes.example", member("zk7.nodes.example"), "matches"],
  ["the address of a member's name", IP, member("zk1.example"), "matches"],
  ["the name of a member that is listed by address", "zk1.example", member("10.0.0.1"), "matches by DNS"],
  ["the full name of a member that is listed by its short name", "zk1.example", member("zk1"), "matches by DNS"],
  ["a client's certificate for a member", "client.example", member("zk1.example"), "is refused"],
  ["a name that only resolves to a member's address", "new.example", member("10.0.0.4"), "is refused"],
  ["a host with a leading dot", "zk1.example", member(".example"), "is refused"],
  ["a joiner's address", IP, joiner("10.0.0.1"), "matches"],
  ["a joiner's name without a PTR record", "new.example", joiner("10.0.0.4"), "matches by DNS"],
  ["a joiner with a forged PTR record", "zk1.example", joiner("10.0.0.66"), "is refused"],
];

for (const [title, host, run, outcome] of cases) {
  test(`${title} ${outcome}`, async () => {
    const { certificate } = issue("subject", { hosts: [host] });
    const results = [true, false].map((allowReverseDnsLookup) =>
      run(new HostCheck(certificate, { resolver, allowReverseDnsLookup })),
    );
    assert.deepEqual(await Promise.all(results), [outcome !== "is refused", outcome === "matches"]);
  });
}

test("the common name counts only without alternative names, and never as a wildcard for an address", () => {
  const lists = (name: string, hosts: string[], host: string) =>
    new HostCheck(issue(name, { hosts }).certificate, { resolver, allowReverseDnsLookup: false }).lists(host);
  for (const host of ["zk1.example", "10.0.0.1"]) {
    assert.deepEqual([lists(host, [], host), lists(host, ["other.example"], host)], [true, false]);
  }
  assert.equal(lists("*.0.0.1", [], "10.0.0.1"), false);
  assert.equal(lists("subject", ["10.0.0.1"], "10.0.0.1"), false);
});

test("a certificate with many names causes a bounded number of lookups", async () => {
  const lookups: string[] = [];
  const addressesOf = async (name: string) => {
    lookups.push(name);
    return [];
  };
  const { certificate } = issue("many", { hosts: Array.from({ length: 100 }, (_, index) => `h${index}.example`) });
  const check = new HostCheck(certificate, { resolver: { ...resolver, addressesOf }, allowReverseDnsLookup: true });
  assert.deepEqual([await check.matchesJoiner("10.0.0.4"), lookups.length], [false, 16]);
});

test("the system resolver finds the addresses of a name", async () => {
  assert.ok((await systemResolver.addressesOf("localhost")).includes("127.0.0.1"));
});
