// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the server-wide options of a named.conf: identity, cookies, connection limits and rate
 * limits.
 */

import { type Draft, note } from "../draft.ts";
import { type Origin, parseImportedCount, setExempt, setIdentity, setOption } from "../settings.ts";
import { isNo } from "./clients.ts";
import { type BindLists, flattenAccessList } from "./lists.ts";
import { blockOf, findStatement, keyword, type Statement, wordOf } from "./text.ts";

/**
 * Converts the value of one option. `origin` has the draft, and the option's place and name for
 * notes.
 */
type Convert = (origin: Origin, value: string) => void;

/** For `setIdentity`, an empty text hides the field. */
const noneToEmpty = (value: string): string => (value.toLowerCase() === "none" ? "" : value);

const SIMPLE_OPTIONS: ReadonlyMap<string, Convert> = new Map<string, Convert>([
  ["version", (origin, value) => setIdentity(origin, "version", noneToEmpty(value))],
  ["answer-cookie", (origin, value) => setOption(origin, "cookies.enabled", !isNo(value))],
  ["require-server-cookie", (origin, value) => setOption(origin, "cookies.demand", !isNo(value))],
  [
    "max-udp-size",
    (origin, value) => setOption(origin, "udpPayloadSizeMax", parseImportedCount(value)),
  ],
  [
    "tcp-clients",
    (origin, value) => setOption(origin, "limits.tcpConnections", parseImportedCount(value)),
  ],
  [
    "tcp-idle-timeout",
    // BIND counts tenths of a second.
    (origin, value) =>
      setOption(origin, "limits.tcpIdleSecs", Math.ceil(parseImportedCount(value) / 10)),
  ],
  [
    "cookie-algorithm",
    ({ draft, at, what }, value) => {
      if (value.toLowerCase() === "siphash24") return;
      note(draft, at, `${what} is not mapped: cookies of Azimuth use siphash24 (RFC 9018)`);
    },
  ],
]);

/** The options that this file converts, which therefore get no "not mapped" note. */
export const SETTING_KEYS: readonly string[] = [
  ...SIMPLE_OPTIONS.keys(),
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
  for (const [name, convert] of SIMPLE_OPTIONS) {
    const statement = findStatement(scopes, name);
    if (statement !== null) convert(originOf(draft, statement), readValue(statement));
  }

  fillServerNames(draft, findStatement(scopes, "hostname"), findStatement(scopes, "server-id"));
  const secrets = scopes.flat().filter((statement) => keyword(statement) === "cookie-secret");
  if (secrets.length > 0) {
    setOption(originOf(draft, secrets[0]!), "cookies.secrets", secrets.map(readValue));
  }

  const limit = findStatement(scopes, "rate-limit");
  if (limit !== null) fillRateLimit(draft, blockOf(limit), lists);
}

const readValue = (statement: Statement | null): string => wordOf(statement?.parts[1]);

function originOf(draft: Draft, statement: Statement, block = "options"): Origin {
  return { draft, at: statement.at, what: `${block}: ${keyword(statement)}` };
}

/**
 * `hostname` answers hostname.bind; `server-id` answers id.server and NSID, and is `none` by default.
 * Azimuth has one text for both names.
 */
function fillServerNames(
  draft: Draft,
  hostname: Statement | null,
  serverId: Statement | null,
): void {
  const written = serverId ?? hostname;
  if (written === null) return;

  const origin = originOf(draft, written);
  // Each is "" if its option is missing or `none`.
  const [host, id] = [noneToEmpty(readValue(hostname)), noneToEmpty(readValue(serverId))];
  // `server-id hostname` means the name of the machine, which is also our default.
  if (id.toLowerCase() === "hostname") {
    if (host !== "") setIdentity(origin, "serverId", host);
    return;
  }

  // NSID is the server-id, and is hidden without one. The text for both names is the server-id, or
  // else the hostname. It keeps our default if there is no server-id and `hostname` is not written.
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

/** Limits for single kinds of response. They default to `responses-per-second`. */
const RESPONSE_KIND_LIMITS = /^(?:referrals|nodata|nxdomains|errors)-per-second$/;
/** The options of `rate-limit` that get no "not mapped" note. */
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

/**
 * Converts the block of `rate-limit`. `responses-per-second` becomes the limit on answers, and
 * `all-per-second` the limit on requests. In both, 0 means no limit.
 */
function fillRateLimit(draft: Draft, block: readonly Statement[], lists: BindLists): void {
  const findOption = (name: string): Statement | null => findStatement([block], name);
  const origin = (statement: Statement): Origin => originOf(draft, statement, "rate-limit");
  const mode = isNo(readValue(findOption("log-only")) || "no") ? "on" : "dry-run";
  const [responseLimit, allPerSecond, slip] = [
    findOption("responses-per-second"),
    findOption("all-per-second"),
    findOption("slip"),
  ];

  const rate = parseImportedCount(readValue(responseLimit) || "0");
  if (responseLimit !== null && rate !== 0) {
    setOption(origin(responseLimit), "rateLimit.mode", mode);
    setOption(origin(responseLimit), "rateLimit.answersPerSecond", rate);
    // BIND allows a burst of at most one second's answers.
    setOption(origin(responseLimit), "rateLimit.answersAtOnce", rate);
    // With a slip of n, every nth limited answer is sent truncated instead of dropped. BIND's
    // default is 2.
    setOption(
      origin(slip ?? responseLimit),
      "rateLimit.slip",
      parseImportedCount(readValue(slip) || "2"),
    );
  }

  if (allPerSecond !== null && readValue(allPerSecond) !== "0") {
    setOption(origin(allPerSecond), "rateLimit.requestMode", mode);
    setOption(
      origin(allPerSecond),
      "rateLimit.requestsPerAddress",
      parseImportedCount(readValue(allPerSecond)),
    );
    setOption(
      origin(allPerSecond),
      "rateLimit.requestsPerNetwork",
      parseImportedCount(readValue(allPerSecond)),
    );
  }

  const exempt = findOption("exempt-clients");
  if (exempt !== null) fillExempt(origin(exempt), exempt, lists);

  for (const option of block) {
    // A limit for one kind of response that equals the general one needs no setting of its own.
    const isImplied =
      RESPONSE_KIND_LIMITS.test(keyword(option)) && parseImportedCount(readValue(option)) === rate;
    if (RATE_KEYS.has(keyword(option)) || isImplied) continue;
    note(draft, option.at, `${origin(option).what} is not mapped`);
  }
}

function fillExempt(origin: Origin, statement: Statement, lists: BindLists): void {
  const { draft, at, what } = origin;
  const rows = flattenAccessList({ draft, lists, at, what }, blockOf(statement));
  if (rows === null) note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);

  const clients = (rows ?? []).flatMap(({ prefix, key }) => {
    if (key !== null) return [`key ${key}`];
    return prefix === null ? ["0.0.0.0/0", "::/0"] : [prefix];
  });
  setExempt(origin, clients);
}
