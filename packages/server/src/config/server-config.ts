// The typed configuration a server starts from: one field per working setting, defaults and dependent values filled in.

import type { Member, VersionedMembership } from "@vivarium/core/protocol";
import type { BuiltValues } from "./settings.ts";
import type { RateRule } from "./settle-rates.ts";
import type { QuorumLogin, SaslLogin } from "./settle-sasl.ts";

/** Settings whose final type says more than what their own text reads as. */
type Settled = "saslSuperPassword" | "dataDir" | "dataLogDir" | "fourLetterWords" | "countsNamespaces";

/**
 * Everything a server needs to know. Sizes are bytes and times milliseconds unless the name says otherwise;
 * the meaning of each field is its sentence in the table of settings (docs/configuration.md).
 */
export interface ServerConfig extends Omit<BuiltValues, Settled> {
  /** The configuration file, as given; undefined when there was none. */
  readonly file: string | undefined;
  readonly dataDir: string;
  readonly dataLogDir: string;
  /** The four-letter words to answer; always with `srvr`. */
  readonly fourLetterWords: ReadonlySet<string>;
  readonly rateRules: readonly RateRule[];
  /** Whether it tells how it is by HTTP: the admin server, the page for Prometheus or OpenTelemetry is on. */
  readonly isMonitored: boolean;
  readonly countsNamespaces: boolean;
  /** Whether client certificates are ids, of the scheme x509. */
  readonly x509AuthEnabled: boolean;
  /** npm modules with further authentication schemes, in the order of their keys. */
  readonly authProviders: readonly { readonly key: string; readonly module: string }[];
  /** How clients log in by SASL; undefined: they cannot. */
  readonly clientLogin: SaslLogin | undefined;
  /** How servers log in to one another; undefined: they do not. */
  readonly quorumLogin: QuorumLogin | undefined;
  /** Whether ACLs may name the scheme sasl. */
  readonly hasSaslScheme: boolean;
  /** Whether clients may say which ensemble they look for. */
  readonly hasEnsembleScheme: boolean;
  /** Whether Apache's sample of a provider is named, for those who have begun with it. */
  readonly hasKeyScheme: boolean;
  /** SASL ids to whom no ACL applies. */
  readonly saslSuperUsers: ReadonlySet<string>;
  /** server.N, group.N and weight.N, and the version that a dynamic file has. */
  readonly membership: VersionedMembership;
  /** A later one that a reconfiguration has proposed and perhaps committed; only with reconfigEnabled. */
  readonly nextMembership: VersionedMembership | undefined;
  /** This server's line as long as no membership lists it: it waits to be added, or was removed. */
  readonly joiner: Member | undefined;
  /** This server's number among them, from the file dataDir/myid; undefined when there is none. */
  readonly id: number | undefined;
  /** Whether this server is a member of an ensemble; otherwise it runs alone. */
  readonly isDistributed: boolean;
  /** Every setting given in the file or on the command line, by its plain name, as written. */
  readonly given: ReadonlyMap<string, string>;
}
