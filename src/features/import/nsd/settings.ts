// SPDX-License-Identifier: Apache-2.0
/** Converts the attributes of `server:` in an nsd.conf for identity, cookies and limits. */
import { existsSync } from "node:fs";
import { type Draft, note, type Place } from "../draft.ts";
import {
  type Origin,
  parseImportedCount,
  setHexNsid,
  setIdentity,
  setOption,
  setUdpSize,
} from "../settings.ts";

export interface Attribute {
  readonly at: Place;
  readonly key: string;
  readonly values: readonly string[];
}

/** The attributes that this file converts, which therefore get no "not mapped" note. */
export const SETTING_KEYS: ReadonlySet<string> = new Set([
  "identity",
  "hide-identity",
  "version",
  "hide-version",
  "nsid",
  "answer-cookie",
  "cookie-secret",
  "cookie-staging-secret",
  "cookie-secret-file",
  "tcp-count",
  "tcp-timeout",
  "ipv4-edns-size",
  "ipv6-edns-size",
  "rrl-ratelimit",
  "rrl-slip",
  // Our table has a fixed size.
  "rrl-size",
]);

/** The first value of an attribute, with the draft and its place and name for notes. */
interface Setting extends Origin {
  readonly value: string;
}

/** The last attribute with this key. */
type FindSetting = (key: string) => Setting | undefined;

export function fillSettings(draft: Draft, server: readonly Attribute[]): void {
  const findSetting: FindSetting = (key) => {
    const attribute = server.findLast((candidate) => candidate.key === key);
    return (
      attribute && {
        draft,
        at: attribute.at,
        what: `server: ${key}`,
        value: attribute.values[0] ?? "",
      }
    );
  };
  fillIdentity(findSetting);
  fillCookies(findSetting);
  fillLimits(findSetting);
  fillRateLimit(draft, findSetting);
}

function fillIdentity(findSetting: FindSetting): void {
  // With `hide-identity` or `hide-version`, the value is "", for which `setIdentity` hides the
  // field.
  const findUnlessHidden = (key: string): Setting | undefined => {
    const hidden = findSetting(`hide-${key}`);
    return hidden?.value === "yes" ? { ...hidden, value: "" } : findSetting(key);
  };

  const [identity, version, nsid] = [
    findUnlessHidden("identity"),
    findUnlessHidden("version"),
    findSetting("nsid"),
  ];
  if (identity) setIdentity(identity, "serverId", identity.value);
  if (version) setIdentity(version, "version", version.value);

  // An NSID is hexadecimal, or text after the six characters `ascii_`.
  if (nsid === undefined) {
    // NSD then sends no NSID. Our default would reveal the machine's name, which `identity` hides.
    if (identity) setIdentity(identity, "nsid", "");
  } else if (/^ascii_/i.test(nsid.value)) setIdentity(nsid, "nsid", nsid.value.slice(6));
  else setHexNsid(nsid, nsid.value);
}

/**
 * An existing `cookie-secret-file` has priority. Otherwise `cookie-secret` is used, followed by the
 * staging secret.
 */
function fillCookies(findSetting: FindSetting): void {
  const [answerCookie, file, secret] = ["answer-cookie", "cookie-secret-file", "cookie-secret"].map(
    findSetting,
  );
  if (answerCookie) setOption(answerCookie, "cookies.enabled", answerCookie.value === "yes");

  if (file && existsSync(file.value)) {
    setOption(file, "cookies.secretFile", file.value);
    if (secret)
      note(
        secret.draft,
        secret.at,
        `${secret.what} is left out: cookie-secret-file is used instead`,
      );
    return;
  }

  if (file?.value) note(file.draft, file.at, `${file.what} is left out: the file does not exist`);
  const secrets = [secret, findSetting("cookie-staging-secret")].flatMap(
    (setting) => setting?.value ?? [],
  );
  if (secret) setOption(secret, "cookies.secrets", secrets);
}

/** Reads a number. `defaultCount` is the default of NSD. */
const readCount = (findSetting: FindSetting, key: string, defaultCount: number): number =>
  parseImportedCount(findSetting(key)?.value ?? `${defaultCount}`);

function fillLimits(findSetting: FindSetting): void {
  const [connections, idle] = [findSetting("tcp-count"), findSetting("tcp-timeout")];
  if (connections) {
    // NSD's limit applies to each of its processes.
    const total = parseImportedCount(connections.value) * readCount(findSetting, "server-count", 1);
    setOption(connections, "limits.tcpConnections", total);
  }
  if (idle) setOption(idle, "limits.tcpIdleSecs", parseImportedCount(idle.value));

  const size = findSetting("ipv4-edns-size") ?? findSetting("ipv6-edns-size");
  if (size)
    setUdpSize(
      size,
      readCount(findSetting, "ipv4-edns-size", 1232),
      readCount(findSetting, "ipv6-edns-size", 1232),
    );
}

/** NSD limits by default. A rate of 0 turns that off. */
function fillRateLimit(draft: Draft, findSetting: FindSetting): void {
  // No note names this origin, since the default is a valid value.
  const limit = findSetting("rrl-ratelimit") ?? { draft, at: { file: "", line: 0 }, what: "" };
  const rate = readCount(findSetting, "rrl-ratelimit", 200);
  if (rate === 0) return;

  setOption(limit, "rateLimit.mode", "on");
  setOption(limit, "rateLimit.answersPerSecond", rate);
  setOption(limit, "rateLimit.answersAtOnce", rate);
  setOption(
    findSetting("rrl-slip") ?? limit,
    "rateLimit.slip",
    readCount(findSetting, "rrl-slip", 2),
  );
}
