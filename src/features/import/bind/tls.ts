// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the `tls` statements of a named.conf, which are used for remote servers and for listeners.
 */
import { resolve } from "node:path";
import type { RemoteTls } from "../draft.ts";
import { blockOf, findStatement, findWordAfter, keyword, type Statement, wordOf } from "./text.ts";

export interface BindTls {
  /** By lower-case name. `hostname` is "" if the statement has none. */
  readonly statements: ReadonlyMap<string, RemoteTls>;
  readonly port: string;
  /**
   * Whether a listener has `ca-file`, and so requires client certificates. Access rules do not name
   * their listener, so all rules for TLS then require one.
   */
  readonly asksClients: boolean;
}

export function readTls(
  tlsStatements: ReadonlyMap<string, Statement>,
  options: readonly Statement[],
  base: string,
): BindTls {
  const convert = (statement: Statement): RemoteTls => {
    const read = (name: string): string =>
      wordOf(findStatement([blockOf(statement)], name)?.parts[1]);
    const readPath = (name: string) => (read(name) === "" ? undefined : resolve(base, read(name)));
    const [certificate, key] = [readPath("cert-file"), readPath("key-file")];
    // Early releases of 9.18 call it `hostname`.
    const hostname = read("remote-hostname") || read("hostname");
    return { hostname, ca: readPath("ca-file"), ...(certificate && key && { certificate, key }) };
  };
  const statements = new Map(
    [...tlsStatements].map(([name, statement]) => [name, convert(statement)]),
  );

  const asksClients = options
    .filter((option) => /^listen-on(?:-v6)?$/.test(keyword(option)))
    .some(({ parts }) => statements.get(findWordAfter(parts, "tls")?.toLowerCase() ?? "")?.ca);
  return {
    statements,
    port: wordOf(findStatement([options], "tls-port")?.parts[1]) || "853",
    asksClients,
  };
}
