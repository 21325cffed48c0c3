// SPDX-License-Identifier: Apache-2.0
/** The options of a named.conf that are about the server as a whole: identity, cookies, limits. */

import { type Draft, note } from "../draft.ts";
import { countOf, type Origin, setExempt, setIdentity, setOption } from "../settings.ts";
import { isNo } from "./clients.ts";
import { type BindLists, rowsOf } from "./lists.ts";
import { blockOf, find, keyword, type Statement, wordOf } from "./text.ts";

type Convert = (origin: Origin, value: string) => void;

const textOf = (value: string): string => (value.toLowerCase() === "none" ? "" : value);

const SIMPLE: ReadonlyMap<string, Convert> = new Map<string, Convert>([
  ["version", (origin, value) => setIdentity(origin, "version", textOf(value))],
  ["answer-cookie", (origin, value) => setOption(origin, "cookies.enabled", !isNo(value))],
  ["require-server-cookie", (origin, value) => setOption(origin, "cookies.demand", !isNo(value))],
  ["max-udp-size", (origin, value) => setOption(origin, "udpPayloadSizeMax", countOf(value))],
  ["tcp-clients", (origin, value) => setOption(origin, "limits.tcpConnections", countOf(value))],
  [
    "tcp-idle-timeout",
    // BIND counts tenths of a second.
    (origin, value) => setOption(origin, "limits.tcpIdleSecs", Math.ceil(countOf(value) / 10)),
  ],
  [
    "cookie-algorithm",
    ({ draft, at, what }, value) => {
      if (value.toLowerCase() === "siphash24") return;
      note(draft, at, `${what} is not mapped: cookies of Azimuth use siphash24 (RFC 9018)`);
    },
  ],
]);

/** What this module answers for, so that it needs no note of its own. */
export const SETTING_KEYS: readonly string[] = [
  ...SIMPLE.keys(),
  "hostname",
  "server-id",
  "cookie-secret",
  "rate-limit",
];

/** `scopes`: the view, then the options. */
export function fillSettings(
  draft: Draft,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): void {
  for (const [name, convert] of SIMPLE) {
    const found = find(scopes, name);
    if (found !== null) convert(originOf(draft, found), valueIn(found));
  }
  fillNames(draft, find(scopes, "hostname"), find(scopes, "server-id"));
  const secrets = scopes.flat().filter((one) => keyword(one) === "cookie-secret");
  if (secrets.length > 0) {
    setOption(originOf(draft, secrets[0]!), "cookies.secrets", secrets.map(valueIn));
  }
  const limit = find(scopes, "rate-limit");
  if (limit !== null) fillRateLimit(draft, blockOf(limit), lists);
}

const valueIn = (statement: Statement | null): string => wordOf(statement?.parts[1]);

function originOf(draft: Draft, statement: Statement, block = "options"): Origin {
  return { draft, at: statement.at, what: `${block}: ${keyword(statement)}` };
}

/**
 * `hostname` answers hostname.bind; `server-id` answers id.server and NSID, and is `none` by default.
 * Azimuth has one text for both names.
 */
function fillNames(draft: Draft, hostname: Statement | null, serverId: Statement | null): void {
  const written = serverId ?? hostname;
  if (written === null) return;
  const origin = originOf(draft, written);
  const [host, id] = [textOf(valueIn(hostname)), textOf(valueIn(serverId))];
  // `server-id hostname` is the name of the machine, as is our default.
  if (id.toLowerCase() === "hostname") {
    if (host !== "") setIdentity(origin, "serverId", host);
    return;
  }
  setIdentity(origin, "nsid", id);
  if (id !== "" || hostname !== null) setIdentity(origin, "serverId", id || host);
  if (id !== "" && host !== "" && id !== host) {
    note(
      draft,
      hostname!.at,
      "options: hostname is not mapped: queries for hostname.bind are answered with the server-id",
    );
  }
}

/** Without a value of their own, these have that of `responses-per-second`. */
const CLASSES = /^(?:referrals|nodata|nxdomains|errors)-per-second$/;
const RATE_KEYS: ReadonlySet<string> = new Set([
  "responses-per-second",
  "all-per-second",
  "slip",
  "log-only",
  "exempt-clients",
  // Our table has a fixed size.
  "max-table-size",
  "min-table-size",
]);

function fillRateLimit(draft: Draft, block: readonly Statement[], lists: BindLists): void {
  const get = (name: string): Statement | null => find([block], name);
  const origin = (statement: Statement): Origin => originOf(draft, statement, "rate-limit");
  const mode = isNo(valueIn(get("log-only")) || "no") ? "on" : "dry-run";
  const [answers, all, slip] = [get("responses-per-second"), get("all-per-second"), get("slip")];
  const rate = countOf(valueIn(answers) || "0");
  if (answers !== null && rate !== 0) {
    setOption(origin(answers), "rateLimit.mode", mode);
    setOption(origin(answers), "rateLimit.answersPerSecond", rate);
    // BIND saves up no more than the answers of one second.
    setOption(origin(answers), "rateLimit.answersAtOnce", rate);
    setOption(origin(slip ?? answers), "rateLimit.slip", countOf(valueIn(slip) || "2"));
  }
  if (all !== null && valueIn(all) !== "0") {
    setOption(origin(all), "rateLimit.requestMode", mode);
    setOption(origin(all), "rateLimit.requestsPerAddress", countOf(valueIn(all)));
    setOption(origin(all), "rateLimit.requestsPerNetwork", countOf(valueIn(all)));
  }
  const exempt = get("exempt-clients");
  if (exempt !== null) fillExempt(origin(exempt), exempt, lists);
  for (const one of block) {
    const isImplied = CLASSES.test(keyword(one)) && countOf(valueIn(one)) === rate;
    if (RATE_KEYS.has(keyword(one)) || isImplied) continue;
    note(draft, one.at, `${origin(one).what} is not mapped`);
  }
}

function fillExempt(origin: Origin, statement: Statement, lists: BindLists): void {
  const { draft, at, what } = origin;
  const rows = rowsOf({ draft, lists, at, what }, blockOf(statement));
  if (rows === null) note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);
  const clients = (rows ?? []).flatMap(({ prefix, key }) => {
    if (key !== null) return [`key ${key}`];
    return prefix === null ? ["0.0.0.0/0", "::/0"] : [prefix];
  });
  setExempt(origin, clients);
}
