// Settings of SASL, for clients and between servers. Field = name in ServerConfig. Facts: reference/zookeeper-features.md 4.4, 4.5;
// ServerCnxnFactory.configureSaslLogin, SaslServerCallbackHandler, AuthenticationHelper, QuorumAuth.

import { flag, lowerCaseFlag, strictFlag, text, word } from "./kinds.ts";
import { nameRules } from "./principal.ts";
import { built, optional } from "./setting.ts";

export const saslSettings = {
  jaasFile: optional("java.security.auth.login.config", {
    form: "unprefixed",
    kind: word("file"),
    doc: "The JAAS file, with the users of SASL in its section Server. Left out: no SASL.",
  }),
  saslServerSection: built("sasl.serverconfig", {
    form: "property",
    kind: word("name"),
    default: "Server",
    doc: "The section of the JAAS file that is for clients.",
  }),
  saslRequired: built("sessionRequireClientSASLAuth", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Serves only clients that have authenticated by SASL; comes before enforce.auth.enabled.",
  }),
  saslFailuresAllowed: built("allowSaslFailedClients", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Goes on serving, as a stranger, a client whose SASL login has failed.",
  }),
  saslSuperPassword: optional("SASLAuthenticationProvider.superPassword", {
    form: "property",
    kind: text("password"),
    doc: "The password of the SASL user super, instead of that in the JAAS file.",
  }),
  saslAnyUserId: optional("letAnySaslUserDoX", {
    form: "property",
    kind: text("id"),
    doc: "An id which in ACLs of the scheme sasl stands for every user.",
  }),
  saslNameRules: built("security.auth_to_local", {
    form: "property",
    kind: nameRules,
    default: "DEFAULT",
    doc: "How Kerberos principals become short names: the rules of Hadoop and krb5.conf.",
  }),
  saslRemovesHost: built("kerberos.removeHostFromPrincipal", {
    form: "property",
    kind: lowerCaseFlag,
    default: "false",
    doc: "Leaves the host of a Kerberos principal out of its id.",
  }),
  saslRemovesRealm: built("kerberos.removeRealmFromPrincipal", {
    form: "property",
    kind: lowerCaseFlag,
    default: "false",
    doc: "Leaves the realm of a Kerberos principal out of its id.",
  }),
};

export const quorumSaslSettings = {
  quorumSaslEnabled: built("quorum.auth.enableSasl", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Servers can log in to one another by SASL. First step of three: true on every server, one after the other.",
  }),
  quorumLearnerRequiresSasl: built("quorum.auth.learnerRequireSasl", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "This server logs in to those it connects to. Second step: when all others can take a login.",
  }),
  quorumServerRequiresSasl: built("quorum.auth.serverRequireSasl", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "This server accepts only those that log in. Third step: when all others do.",
  }),
  quorumServerSection: built("quorum.auth.server.saslLoginContext", {
    form: "zoo.cfg",
    kind: word("name"),
    default: "QuorumServer",
    doc: "The section of the JAAS file that says which servers may log in.",
  }),
  quorumLearnerSection: built("quorum.auth.learner.saslLoginContext", {
    form: "zoo.cfg",
    kind: word("name"),
    default: "QuorumLearner",
    doc: "The section of the JAAS file that says as whom this server logs in.",
  }),
  quorumServicePrincipal: built("quorum.auth.kerberos.servicePrincipal", {
    form: "zoo.cfg",
    kind: word("principal"),
    default: "zkquorum/localhost",
    doc: "The Kerberos principal of the other servers; in zkquorum/_HOST the end stands for the host of each.",
  }),
};
