import type { Member, VersionedMembership } from "@vivarium/core/protocol";
import type { MetricsPorts } from "./metrics-ports.ts";
import type { RateRule } from "./rate-rules.ts";
import type { JaasFile } from "./reload-jaas.ts";
import type { QuorumLogin, SaslLogin } from "./resolve-sasl.ts";
import type { ParsedValues } from "./settings.ts";
import type { TlsSettings } from "./tls-settings.ts";

/** Settings whose type in ServerConfig differs from the type of their parsed text. */
type ResolvedField =
  | "saslSuperPassword"
  | "dataDir"
  | "dataLogDir"
  | "fourLetterWords"
  | "namespaceMetricsEnabled"
  | "adminEnabled"
  | "metricsHttpPort"
  | "metricsHttpsPort"
  | "metricsTls";

/**
 * A server's validated configuration, with one field per supported setting and all defaults resolved. Sizes are in
 * bytes and times in milliseconds unless the name says otherwise. docs/reference/configuration.md describes each setting.
 */
export interface ServerConfig extends Omit<ParsedValues, ResolvedField> {
  /** The configuration file, as given; undefined when there was none. */
  readonly file: string | undefined;
  readonly dataDir: string;
  readonly dataLogDir: string;
  /** The enabled four-letter words. Always includes `srvr`. */
  readonly fourLetterWords: ReadonlySet<string>;
  readonly rateRules: readonly RateRule[];
  readonly adminEnabled: boolean;
  /** The TLS settings of the admin port: those of the quorum, without the separate stores of its roles. */
  readonly adminTls: ParsedValues["peerTls"];
  readonly metricsPorts: MetricsPorts;
  readonly metricsTls: TlsSettings;
  /** Whether the admin server, the Prometheus endpoint or OpenTelemetry export is enabled. */
  readonly isMonitored: boolean;
  readonly namespaceMetricsEnabled: boolean;
  /** Whether a reconfig can give this server a TLS port. The TLS settings are then loaded at startup. */
  readonly mayOpenSecurePort: boolean;
  /** Whether client certificates become `x509` identities. */
  readonly x509AuthEnabled: boolean;
  /** The npm modules that provide additional authentication schemes, in the order of their keys. */
  readonly authProviders: readonly { readonly key: string; readonly module: string }[];
  /** The SASL configuration for clients. Undefined if it is disabled. */
  readonly clientLogin: SaslLogin | undefined;
  /** The SASL configuration between servers. Undefined if it is disabled. */
  readonly quorumLogin: QuorumLogin | undefined;
  /** The source of both. Undefined if there is no JAAS file, or no setting reloads it. */
  readonly jaas: JaasFile | undefined;
  /** Whether ACLs may use the `sasl` scheme. */
  readonly hasSaslScheme: boolean;
  /** Whether the `ensemble` scheme is enabled, with which a client names the ensemble it expects. */
  readonly hasEnsembleScheme: boolean;
  /** Whether Apache's example provider, KeyAuthenticationProvider, is configured. */
  readonly hasKeyScheme: boolean;
  /** The SASL IDs that bypass all ACLs. */
  readonly saslSuperUsers: ReadonlySet<string>;
  /** The server.N, group.N and weight.N lines, and the version of the dynamic file. */
  readonly membership: VersionedMembership;
  /** A newer membership that a reconfiguration has proposed and may have committed. Set only with reconfigEnabled. */
  readonly nextMembership: VersionedMembership | undefined;
  /**
   * This server's own server.N entry. Set only while it is not a member: before it is added, or after it is removed.
   */
  readonly joiner: Member | undefined;
  /** This server's ID from dataDir/myid, or undefined if it has none. */
  readonly id: number | undefined;
  /** True for an ensemble member, false for a standalone server. */
  readonly isDistributed: boolean;
  /** The raw text of every setting in the file or on the command line, by name without the `zookeeper.` prefix. */
  readonly given: ReadonlyMap<string, string>;
}
