// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the access rules of a draft. A rule without an equivalent is left out with a note, so no
 * client has more rights after a migration than before.
 */
import { parsePrefix } from "../../steering/geo/prefix.ts";
import { parseServer } from "../../steering/resource/server-address.ts";
import { type Draft, type DraftAccess, findDraftKeyId, note, type Place } from "./draft.ts";

/**
 * Builds one rule of an access list. A null `prefix` means any address, and a null `key` that none
 * is required. A rule without key and TLS is written in its short form, a string. Returns null,
 * with a note, if the rule cannot be expressed.
 */
export function buildAccessRule(
  draft: Draft,
  at: Place,
  rule: { readonly prefix: string | null; readonly key: string | null; readonly tls?: boolean },
): string | DraftAccess | null {
  const key = rule.key === null ? null : findDraftKeyId(draft, rule.key);
  if (rule.key !== null && key === null) {
    note(draft, at, `an access rule is left out: key ${rule.key} does not exist`);
    return null;
  }

  const signed = key === null ? {} : { key };
  const limits: DraftAccess = rule.tls === true ? { ...signed, tls: true } : signed;
  const isShort = Object.keys(limits).length === 0;
  if (rule.prefix === null) return isShort ? "any" : limits;

  const isNetwork = rule.prefix.includes("/");
  const isInvalid = isNetwork
    ? typeof parsePrefix(rule.prefix) === "string"
    : !isAddress(rule.prefix);
  if (isInvalid) {
    note(
      draft,
      at,
      `the access rule ${rule.prefix} is left out: it is neither an address nor a network`,
    );
    return null;
  }
  return isShort ? rule.prefix : { prefix: withPrefixLength(rule.prefix), ...limits };
}

/** Restricts an access rule to clients with a certificate for `name`. */
export function requireCertificate(row: string | DraftAccess, name: string): DraftAccess {
  if (typeof row !== "string") return { ...row, certificate: name };
  return row === "any"
    ? { certificate: name }
    : { prefix: withPrefixLength(row), certificate: name };
}

/**
 * Whether the text is a bare address. `parseServer` also accepts `[::1]:53` and `192.0.2.1:53`,
 * which the pattern excludes.
 */
function isAddress(text: string): boolean {
  return typeof parseServer(text, 53) !== "string" && !/^\[|\.\d+:\d+$/.test(text);
}

/**
 * Writes an address or a network as a network with a prefix length. Returns null if it is neither.
 */
export function toNetworkText(text: string): string | null {
  return typeof parsePrefix(withPrefixLength(text)) === "string" ? null : withPrefixLength(text);
}

function withPrefixLength(prefix: string): string {
  if (prefix.includes("/")) return prefix;
  return prefix.includes(":") ? `${prefix}/128` : `${prefix}/32`;
}
