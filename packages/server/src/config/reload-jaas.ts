import type { ConfigInput } from "./config-input.ts";
import {
  type QuorumLogin,
  readJaasFile,
  resolveClientLogin,
  resolveQuorumLogin,
  type SaslLogin,
} from "./resolve-sasl.ts";

export interface Logins {
  readonly clientLogin: SaslLogin | undefined;
  readonly quorumLogin: QuorumLogin | undefined;
}

/** The JAAS file with which the server was started. */
export interface JaasFile {
  readonly file: string;
  readonly text: string;
  /**
   * Returns the logins of a later version of the file, under the settings with which the server was started.
   * @throws Error if the text is invalid, or changes more than passwords. The message quotes nothing from the text.
   */
  resolve(text: string): Logins;
}

export function reloadableJaas(input: ConfigInput): JaasFile | undefined {
  const { jaas, values } = input;
  if (jaas === undefined || !(values.clientCertReload || values.sslQuorumReloadCertFiles)) return undefined;
  const read = (text: string) => {
    const changed: ConfigInput = { ...input, jaas: { ...jaas, text }, errors: [], warnings: [] };
    const sections = readJaasFile(changed);
    const clientLogin = resolveClientLogin(sections, changed);
    const quorumLogin = resolveQuorumLogin(sections, changed);
    const [error] = changed.errors;
    // A syntax error quotes the token before it, which a stray quote or semicolon can cut out of a password.
    if (error?.key === "JAAS")
      throw new Error(`line ${error.line} is invalid; for details, run vivarium server --config-check`);
    if (error !== undefined) throw new Error(`${error.key}: ${error.message}`);
    const hasQuorumSections = quorumLogin && sections.some(({ name }) => name === values.quorumServerSection);
    return { clientLogin, quorumLogin, hasQuorumSections };
  };
  const resolve = (text: string): Logins => {
    const [before, after] = [read(jaas.text), read(text)];
    // A half-written file can end between two sections.
    if (before.clientLogin && !after.clientLogin) throw new Error(`section ${values.saslServerSection} is missing`);
    if (before.hasQuorumSections && !after.hasQuorumSections)
      throw new Error(`section ${values.quorumServerSection} is missing`);
    if (kerberosOf(before) !== kerberosOf(after)) throw new Error("a change of the Kerberos options needs a restart");
    return after;
  };
  return { ...jaas, resolve };
}

const kerberosOf = ({ clientLogin, quorumLogin }: Logins): string =>
  JSON.stringify([clientLogin?.kerberos, quorumLogin?.accepts.kerberos, quorumLogin?.dials.kerberos]);
