// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the kinds of probes that the server sends, and defines the row that describes each kind.
 *
 * Each kind has its row in a folder `src/steering/plugins/probe-*`. Rows contain schemas, which the prober and
 * the console must not load. So `npm run gen` copies their plain facts to gen/probe-facts.ts. It reads this
 * file first, which therefore imports nothing.
 */

/** In the order of the reference page and of messages. */
export const sentKinds = [
  "http",
  "https",
  "tcp",
  "grpc",
  "grpcs",
  "tls",
  "udp",
  "dns",
  "icmp",
] as const;
export type SentKind = (typeof sentKinds)[number];

export interface KindRow {
  /** The name of the kind in the console's form. Without one, such probes are edited as text. */
  readonly label?: string;
  /** The default port; if not given, 443 with TLS, else 80. With 0 the kind has no key `port`. */
  readonly port?: number;
  /** Its connections use TLS, and it has `host`, `sni`, `verify` and `ca`. */
  readonly usesTls?: true;
  /** It has `host`, the keys for headers, and the keys of a request in this protocol. */
  readonly requests?: "http" | "grpc";
  /** Its keys for a request and a response in plain bytes. */
  readonly dialogue?: readonly ("send" | "sendHex" | "expect" | "expectHex")[];
  /** From each of these lists, one key must be given. */
  readonly needs?: readonly (readonly string[])[];
  /** The same request with or without TLS. It is suggested if port 80 or 443 does not fit. */
  readonly twin?: SentKind;
}

/** A row, with what `npm run gen` derives from it. */
export interface KindFacts extends Omit<KindRow, "dialogue"> {
  readonly port: number;
  /** All its keys, except those that every probe has. */
  readonly keys: readonly string[];
  /** Those of `keys` that its folder defines. */
  readonly ownKeys?: readonly string[];
}
