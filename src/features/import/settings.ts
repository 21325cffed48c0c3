// SPDX-License-Identifier: Apache-2.0
/**
 * Puts settings of another server into section `node` of a draft: identity, cookies, limits.
 *
 * Each value is tried against the schema of `node`, so bounds are written only there. A number beyond
 * a bound becomes that bound, and any other refused value is left out; both get a note.
 */

import { LIMIT_ALLOW_MAX } from "../../base/layout/limits.ts";
import { OFF } from "../../state/config/node/schema-edns.ts";
import { nodeFields } from "../../state/config/schema.ts";
import { type Draft, note, type Place } from "./draft.ts";
import { toNetworkText } from "./draft-access.ts";

/** A setting of the other server. */
export interface Origin {
  readonly draft: Draft;
  readonly at: Place;
  /** As notes name it, such as `options: version`. */
  readonly what: string;
}

/**
 * Sets an option. `path` is below `node`, such as `limits.tcpIdleSecs`. Notes never quote a text
 * value, which may be secret.
 */
export function setOption(origin: Origin, path: string, value: unknown): void {
  const { draft, at, what } = origin;
  const [key = "", inner] = path.split(".");
  const nested = inner === undefined ? value : { [inner]: value };
  const [issue] = nodeFields.safeParse({ [key]: nested }).error?.issues ?? [];
  if (issue === undefined) {
    const others = draft.node.get(key) as object | undefined;
    draft.node.set(key, inner === undefined ? value : { ...others, [inner]: value });
    return;
  }

  const { minimum, maximum } = issue as { readonly minimum?: number; readonly maximum?: number };
  const bound = typeof value === "number" ? (minimum ?? maximum) : undefined;
  if (bound === undefined) {
    note(draft, at, `${what} is not mapped: node.${path} does not take this value`);
    return;
  }

  note(draft, at, `${what}: node.${path} cannot be ${value}, and is set to ${bound}`);
  setOption(origin, path, bound);
}

/** Parses a whole number. Anything but digits gives NaN, which no option accepts. */
export const parseImportedCount = (text: string): number =>
  /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;

/** Sets one field of `node.identity`. An empty text hides it. */
export function setIdentity(
  origin: Origin,
  field: "nsid" | "serverId" | "version",
  text: string,
): void {
  // Turn it off first, so that the real value stays hidden if the replacement text is refused.
  setOption(origin, `identity.${field}`, OFF);
  if (text !== "") setOption(origin, `identity.${field}`, text);
}

/** Sets an NSID that is given in hexadecimal digits. Ours must be text. */
export function setHexNsid(origin: Origin, digits: string): void {
  const text = Buffer.from(digits, "hex").toString();
  const isText = Buffer.from(text).toString("hex") === digits.toLowerCase();
  if (!isText) note(origin.draft, origin.at, `${origin.what} is not mapped: it is not text`);
  setIdentity(origin, "nsid", isText ? text : "");
}

/** Azimuth has one size for both address families: the smaller one fits both. */
export function setUdpSize(origin: Origin, v4: number, v6: number): void {
  setOption(origin, "udpPayloadSizeMax", Math.min(v4, v6));
  if (Math.min(v4, v6) < Math.max(v4, v6)) {
    note(origin.draft, origin.at, `${origin.what}: the smaller size applies to IPv4 and IPv6`);
  }
}

/** Exempts addresses and networks from the rate limit. */
export function setExempt(origin: Origin, clients: readonly string[]): void {
  const { draft, at, what } = origin;
  const networks = clients.flatMap((text) => {
    const network = toNetworkText(text);
    if (network === null) note(draft, at, `${what}: ${text} is left out: write it as networks`);
    return network ?? [];
  });

  const unique = [...new Set(networks)];
  if (unique.length > LIMIT_ALLOW_MAX) {
    note(draft, at, `${what}: only the first ${LIMIT_ALLOW_MAX} networks are exempt`);
  }
  if (unique.length > 0) setOption(origin, "rateLimit.allow", unique.slice(0, LIMIT_ALLOW_MAX));
}
