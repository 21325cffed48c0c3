// SPDX-License-Identifier: Apache-2.0
/** How BIND signs a zone: `dnssec-policy`, or `auto-dnssec` and `inline-signing` of older versions. */
import { resolve } from "node:path";
import { DAY_SECS } from "../../../steering/resource/signing.ts";
import { type Draft, note } from "../draft.ts";
import { type FormerSigner, secondsOf, TIME_UNITS } from "../signing.ts";
import { isNo } from "./clients.ts";
import { after, blockOf, find, keyword, type Statement, wordOf } from "./text.ts";

export const SIGNING_KEYS = ["dnssec-policy", "inline-signing", "auto-dnssec", "key-directory"];

/** Of a policy: what is converted, or what Azimuth observes by itself. */
const POLICY_KEYS = new Set([
  "keys",
  "nsec3param",
  "dnskey-ttl",
  "signatures-validity",
  "signatures-refresh",
  "publish-safety",
  "retire-safety",
  "zone-propagation-delay",
  "inline-signing",
  "max-zone-ttl",
  "parent-ds-ttl",
  "signatures-jitter",
]);

export interface SigningContext {
  readonly draft: Draft;
  /** By their names in lower case. */
  readonly policies: ReadonlyMap<string, Statement>;
  /** The option `directory`. */
  readonly base: string;
}

/** Null if BIND does not sign the zone. */
export function signerOf(
  { draft, policies, base }: SigningContext,
  scopes: readonly (readonly Statement[])[],
): FormerSigner | null {
  const word = (key: string): string => wordOf(find(scopes, key)?.parts[1]);
  const keys = resolve(base, word("key-directory"));
  const name = word("dnssec-policy").toLowerCase();
  if (name === "" || name === "none") {
    const isInline = name === "" && word("inline-signing") !== "" && !isNo(word("inline-signing"));
    return isInline || /^(?:allow|maintain)$/i.test(word("auto-dnssec"))
      ? { name: "bind", keys }
      : null;
  }
  const policy = policies.get(name);
  if (policy !== undefined) return { name, keys, ...settingsOf(draft, name, blockOf(policy)) };
  const { at } = find(scopes, "dnssec-policy")!;
  if (name === "insecure") {
    note(
      draft,
      at,
      "dnssec-policy insecure: set `dnssec: off` after the keys are imported, or remove `dnssec` if the zone has none any more",
    );
  } else if (name !== "default") note(draft, at, `dnssec-policy ${name} does not exist`);
  return { name: "bind", keys };
}

function settingsOf(draft: Draft, name: string, block: readonly Statement[]) {
  const say = ({ at }: Statement, text: string) =>
    note(draft, at, `dnssec-policy ${name}: ${text}`);
  for (const one of block)
    if (!POLICY_KEYS.has(keyword(one))) say(one, `${keyword(one)} is not mapped`);
  const read = (one: Statement, text: string): number | undefined => {
    const secs = /^unlimited$/i.test(text) ? 0 : durationOf(text);
    if (secs === undefined) say(one, `${text} is not a duration`);
    return secs;
  };
  const secs = (key: string): number | undefined => {
    const one = find([block], key);
    return one === null ? undefined : read(one, wordOf(one.parts[1]));
  };
  const keys = block.filter((one) => keyword(one) === "keys").flatMap(blockOf);
  for (const key of keys) {
    const store = after(key.parts, "key-store");
    if (store !== null) say(key, `name the folder of key-store ${store} when you import the keys`);
  }
  const lifetime = (...roles: string[]): number | undefined => {
    const key = find([keys], ...roles);
    return key === null ? undefined : read(key, after(key.parts, "lifetime") ?? "unlimited");
  };
  const nsec3 = find([block], "nsec3param");
  if (nsec3 !== null && !isNo(after(nsec3.parts, "optout") ?? "no"))
    say(nsec3, "optout is not mapped");
  const safety = Math.max(secs("publish-safety") ?? 3600, secs("retire-safety") ?? 3600);
  return {
    hasNsec3: nsec3 !== null,
    validitySecs: secs("signatures-validity"),
    refreshSecs: secs("signatures-refresh") ?? 5 * DAY_SECS,
    zskSecs: lifetime("zsk"),
    kskSecs: lifetime("ksk", "csk"),
    dnskeyTtlSecs: secs("dnskey-ttl"),
    marginSecs: safety + (secs("zone-propagation-delay") ?? 300),
  };
}

/** As a TTL, or by ISO 8601, where BIND counts 31 days for a month. */
function durationOf(written: string): number | undefined {
  const text = written.toLowerCase();
  if (!text.startsWith("p")) return secondsOf(text, TIME_UNITS);
  const [date, time] = text.slice(1).split("t");
  const days = secondsOf(date || "0", { ...TIME_UNITS, m: 31 * DAY_SECS, y: 365 * DAY_SECS });
  const rest = secondsOf(time || "0", TIME_UNITS);
  return days === undefined || rest === undefined ? undefined : days + rest;
}
