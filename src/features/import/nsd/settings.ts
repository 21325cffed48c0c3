// SPDX-License-Identifier: Apache-2.0
/** The attributes of `server:` in an nsd.conf for identity, cookies and limits. */
import { existsSync } from "node:fs";
import { type Draft, note, type Place } from "../draft.ts";
import {
  countOf,
  type Origin,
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

/** What this module answers for, so that it needs no note of its own. */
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

interface Setting extends Origin {
  readonly value: string;
}

/** The last attribute with this key. */
type Get = (key: string) => Setting | undefined;

export function fillSettings(draft: Draft, server: readonly Attribute[]): void {
  const get: Get = (key) => {
    const found = server.findLast((one) => one.key === key);
    return found && { draft, at: found.at, what: `server: ${key}`, value: found.values[0] ?? "" };
  };
  fillIdentity(get);
  fillCookies(get);
  fillLimits(get);
}

function fillIdentity(get: Get): void {
  const textOf = (key: string): Setting | undefined => {
    const hidden = get(`hide-${key}`);
    return hidden?.value === "yes" ? { ...hidden, value: "" } : get(key);
  };
  const [identity, version, nsid] = [textOf("identity"), textOf("version"), get("nsid")];
  if (identity) setIdentity(identity, "serverId", identity.value);
  if (version) setIdentity(version, "version", version.value);
  if (nsid === undefined) {
    // NSD has no NSID then, and ours would show the name of the machine that `identity` hides.
    if (identity) setIdentity(identity, "nsid", "");
  } else if (/^ascii_/i.test(nsid.value)) setIdentity(nsid, "nsid", nsid.value.slice(6));
  else setHexNsid(nsid, nsid.value);
}

function fillCookies(get: Get): void {
  const [answers, file, secret] = ["answer-cookie", "cookie-secret-file", "cookie-secret"].map(get);
  if (answers) setOption(answers, "cookies.enabled", answers.value === "yes");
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
  const secrets = [secret, get("cookie-staging-secret")].flatMap((one) => one?.value ?? []);
  if (secret) setOption(secret, "cookies.secrets", secrets);
}

function fillLimits(get: Get): void {
  const count = (key: string, usual: number): number => countOf(get(key)?.value ?? `${usual}`);
  const [connections, idle] = [get("tcp-count"), get("tcp-timeout")];
  if (connections) {
    // It holds for each process.
    const total = countOf(connections.value) * count("server-count", 1);
    setOption(connections, "limits.tcpConnections", total);
  }
  if (idle) setOption(idle, "limits.tcpIdleSecs", countOf(idle.value));
  const size = get("ipv4-edns-size") ?? get("ipv6-edns-size");
  if (size) setUdpSize(size, count("ipv4-edns-size", 1232), count("ipv6-edns-size", 1232));
  const limit = get("rrl-ratelimit") ?? get("rrl-slip") ?? get("rrl-size");
  const rate = count("rrl-ratelimit", 200);
  if (limit === undefined || rate === 0) return;
  setOption(limit, "rateLimit.mode", "on");
  setOption(limit, "rateLimit.answersPerSecond", rate);
  setOption(limit, "rateLimit.answersAtOnce", rate);
  setOption(get("rrl-slip") ?? limit, "rateLimit.slip", count("rrl-slip", 2));
}
