// SPDX-License-Identifier: Apache-2.0
/**
 * Reads how BIND signs a zone, from `dnssec-policy` or from `auto-dnssec` and `inline-signing` of
 * older versions. `../signing.ts` converts the result to Azimuth's options.
 */
import { resolve } from "node:path";
import { DAY_SECS } from "../../../steering/resource/signing.ts";
import { type Draft, note } from "../draft.ts";
import { type FormerSigner, parseImportedDuration, TIME_UNITS } from "../signing.ts";
import { isNo } from "./clients.ts";
import { blockOf, findStatement, findWordAfter, keyword, type Statement, wordOf } from "./text.ts";

export const SIGNING_KEYS = ["dnssec-policy", "inline-signing", "auto-dnssec", "key-directory"];

/**
 * The settings of a policy that get no note: they are converted, or Azimuth determines the value by
 * itself.
 */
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
  /** The `dnssec-policy` statements, by lower-case name. */
  readonly policies: ReadonlyMap<string, Statement>;
  /** The option `directory`. */
  readonly base: string;
}

/** Returns the key folder and the signing settings of a zone, or null if BIND does not sign it. */
export function readBindSigner(
  { draft, policies, base }: SigningContext,
  scopes: readonly (readonly Statement[])[],
): FormerSigner | null {
  const readOption = (key: string): string => wordOf(findStatement(scopes, key)?.parts[1]);
  // `keys` is the folder of the key files.
  const keys = resolve(base, readOption("key-directory"));
  const name = readOption("dnssec-policy").toLowerCase();

  // Without a policy, the older options decide. `dnssec-policy none` overrides `inline-signing`,
  // but not `auto-dnssec`.
  if (name === "" || name === "none") {
    const isInline =
      name === "" && readOption("inline-signing") !== "" && !isNo(readOption("inline-signing"));
    return isInline || /^(?:allow|maintain)$/i.test(readOption("auto-dnssec"))
      ? { name: "bind", keys }
      : null;
  }

  const policy = policies.get(name);
  if (policy !== undefined)
    return { name, keys, ...readPolicySettings(draft, name, blockOf(policy)) };

  // The file does not define the policy: it is built in (`default`, `insecure`), or missing. The
  // zone counts as signed in each case, under the policy name "bind".
  const { at } = findStatement(scopes, "dnssec-policy")!;
  if (name === "insecure") {
    note(
      draft,
      at,
      "dnssec-policy insecure: set `dnssec: off` after the keys are imported, or remove `dnssec` if the zone has none any more",
    );
  } else if (name !== "default") note(draft, at, `dnssec-policy ${name} does not exist`);
  return { name: "bind", keys };
}

/** Reads the block of a `dnssec-policy`. The numbers after `??` are BIND's defaults, in seconds. */
function readPolicySettings(draft: Draft, name: string, block: readonly Statement[]) {
  const addNote = ({ at }: Statement, text: string) =>
    note(draft, at, `dnssec-policy ${name}: ${text}`);

  for (const setting of block)
    if (!POLICY_KEYS.has(keyword(setting))) addNote(setting, `${keyword(setting)} is not mapped`);

  // 0 stands for `unlimited`, and undefined for a text that is not a duration.
  const parseSecs = (statement: Statement, text: string): number | undefined => {
    const secs = /^unlimited$/i.test(text) ? 0 : parseDuration(text);
    if (secs === undefined) addNote(statement, `${text} is not a duration`);
    return secs;
  };
  const readSecs = (key: string): number | undefined => {
    const setting = findStatement([block], key);
    return setting === null ? undefined : parseSecs(setting, wordOf(setting.parts[1]));
  };

  const keys = block.filter((setting) => keyword(setting) === "keys").flatMap(blockOf);
  for (const key of keys) {
    const store = findWordAfter(key.parts, "key-store");
    if (store !== null)
      addNote(key, `name the folder of key-store ${store} when you import the keys`);
  }

  // Reads the lifetime of the last key with one of these roles. A CSK is both KSK and ZSK.
  const readLifetime = (...roles: string[]): number | undefined => {
    const key = findStatement([keys], ...roles);
    return key === null
      ? undefined
      : parseSecs(key, findWordAfter(key.parts, "lifetime") ?? "unlimited");
  };

  const nsec3 = findStatement([block], "nsec3param");
  if (nsec3 !== null && !isNo(findWordAfter(nsec3.parts, "optout") ?? "no"))
    addNote(nsec3, "optout is not mapped");

  const safetySecs = Math.max(
    readSecs("publish-safety") ?? 3600,
    readSecs("retire-safety") ?? 3600,
  );
  return {
    hasNsec3: nsec3 !== null,
    validitySecs: readSecs("signatures-validity"),
    refreshSecs: readSecs("signatures-refresh") ?? 5 * DAY_SECS,
    zskSecs: readLifetime("zsk"),
    kskSecs: readLifetime("ksk", "csk"),
    dnskeyTtlSecs: readSecs("dnskey-ttl"),
    marginSecs: safetySecs + (readSecs("zone-propagation-delay") ?? 300),
  };
}

/**
 * Parses a duration into seconds. It is written like a TTL or in ISO 8601, where BIND counts 31
 * days for a month.
 */
function parseDuration(written: string): number | undefined {
  const text = written.toLowerCase();
  if (!text.startsWith("p")) return parseImportedDuration(text, TIME_UNITS);

  // In `P1MT5M`, `m` means months before the `T`, and minutes after it.
  const [date, time] = text.slice(1).split("t");
  const dateSecs = parseImportedDuration(date || "0", {
    ...TIME_UNITS,
    m: 31 * DAY_SECS,
    y: 365 * DAY_SECS,
  });
  const timeSecs = parseImportedDuration(time || "0", TIME_UNITS);
  return dateSecs === undefined || timeSecs === undefined ? undefined : dateSecs + timeSecs;
}
