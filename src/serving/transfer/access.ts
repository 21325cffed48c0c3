// SPDX-License-Identifier: Apache-2.0
/**
 * Access rules: checks the source address and the signer of a request against a list.
 *
 * A request is allowed if it matches one rule of the list, and it matches a rule if all conditions
 * are met. An empty list allows nobody. Over UDP an address can be forged, so requests that change
 * something need a key.
 */
import { contains, type Prefix } from "../../steering/geo/prefix.ts";

/** A rule with its prefix parsed. */
export interface AccessCheck {
  /** Null: any address. */
  readonly prefix: Prefix | null;
  /** Id of a key; null: signed or not. */
  readonly key: string | null;
  readonly tls: boolean;
  /** A name that the client's certificate must be valid for, or `any`. */
  readonly certificate?: string | undefined;
}

/** The sender of a request. */
export interface Client {
  /** 4 or 16 octets, as many as the family has. */
  readonly address: Uint8Array;
  /** The id of the TSIG key whose signature was valid; null if there was none. */
  readonly key: string | null;
  readonly tls: boolean;
  /** Missing without a trusted certificate. */
  readonly hasCertificateFor?: (name: string) => boolean;
}

export function mayPass(rules: readonly AccessCheck[], client: Client): boolean {
  return rules.some(
    ({ prefix, key, tls, certificate }) =>
      (prefix === null || contains(prefix, client.address)) &&
      (key === null || key === client.key) &&
      (!tls || client.tls) &&
      (certificate === undefined || client.hasCertificateFor?.(certificate) === true),
  );
}
