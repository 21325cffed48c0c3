// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the output of `azimuth status`, `azimuth transitions` and `azimuth audit` for people.
 * Programs use `--json`, because these texts may change with every version.
 */
import { nameWithFollower } from "../../base/common/follower-text.ts";
import { countsCell, faultLines, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, listText, tableText } from "../../runtime/terminal/table.ts";
import type {
  AnycastStatus,
  AuditDocument,
  Condition,
  OverloadStatus,
  ShareDifference,
  StatusDocument,
  TransitionDocument,
  XdpDocument,
} from "../../state/documents/documents.ts";
import type { UpstreamStatus } from "../../state/documents/upstreams.ts";
import type { EndpointCounts } from "../../steering/planning/report-shapes.ts";

const MIB = 1024 * 1024;
const STALE_NAMED_MAX = 5;

export function statusText(status: StatusDocument, colour: boolean): string {
  const usedShare = Math.ceil((100 * status.tableOctetsUsed) / status.tableOctetsMax);
  const memory = `${formatMiB(status.tableOctetsUsed)} of ${formatMiB(status.tableOctetsMax)} MiB, ${usedShare} %`;
  const table = `revision ${status.revision}, epoch ${status.epoch}, ${status.source}`;
  // The kernel is the code that answers queries, not that of the operating system.
  const program = `version ${status.version}, pid ${status.pid}, kernel ${status.kernel}`;

  const head = listText(
    [
      ["server", cell(status.name, "bold")],
      ["program", cell(program)],
      ["started", cell(status.startedAt)],
      ["live", conditionCell(status.live)],
      ["ready", conditionCell(status.ready)],
      ["table", cell(table)],
      ["digest", cell(status.digest === "" ? "none yet" : status.digest)],
      ["memory", cell(memory)],
      ["zones", zonesCell(status)],
      ["endpoints", endpointsCell(status.endpoints)],
      ...(status.shares ?? []).map(shareRow),
      ["listen", cell(status.listen.length === 0 ? "nowhere" : status.listen.join(", "))],
      ...dropRows(status.socketDrops),
      ...overloadRows(status.overload ?? null),
      ...anycastRows(status.anycast ?? null),
      ...(status.upstreams ?? []).map(upstreamRow),
      ...apiRows(status.api ?? null),
      ...xdpRows(status.xdp ?? null),
    ],
    colour,
  );

  const threads = tableText(
    [
      { heading: "THREAD" },
      { heading: "STATE" },
      { heading: "RESTARTS", right: true },
      { heading: "EPOCH", right: true },
      { heading: "QUERIES", right: true },
      { heading: "DROPPED", right: true },
    ],
    status.threads.map((thread) => [
      cell(thread.name),
      state(thread.state),
      cell(thread.restarts, thread.restarts === 0 ? "plain" : "warn"),
      cell(thread.observedEpoch ?? "-"),
      cell(thread.queries),
      cell(thread.dropped ?? "-", thread.dropped ? "warn" : "plain"),
    ]),
    colour,
  );
  return `${head}\n${threads}${faultLines("faults of the last reload", status.faults, colour)}`;
}

function dropRows(drops: number): (readonly [string, Cell])[] {
  const text = `${drops} datagrams, because socket buffers were full`;
  return drops === 0 ? [] : [["dropped", cell(text, "warn")]];
}

function overloadRows(overload: OverloadStatus | null): (readonly [string, Cell])[] {
  if (overload === null) return [];
  const { refusal, regularNetworks, last } = overload;
  const networks = `${regularNetworks} regular ${regularNetworks === 1 ? "network" : "networks"}`;
  // The queries that come first in an overload: those of regular resolvers, and those with valid
  // cookies.
  const priority = refusal === null ? `${networks}, valid cookies` : `not in force: ${refusal}`;
  if (last === null) return [["priority", cell(priority)]];

  const { since, until, dropped } = last;
  const span = until === null ? `since ${since}` : `from ${since} to ${until}`;
  const causesCell = (causes: typeof last.zones): Cell =>
    cell(
      causes.map((cause) => `${cause.name} ${cause.queriesPerSecond}/s`).join(", ") || "unknown",
    );
  return [
    ["priority", cell(priority)],
    ["overload", cell(`${span}, ${dropped} queries dropped`, until === null ? "bad" : "plain")],
    ["  zones", causesCell(last.zones)],
    ["  senders", causesCell(last.networks)],
  ];
}

function anycastRows(anycast: AnycastStatus | null): (readonly [string, Cell])[] {
  if (anycast === null) return [];
  const { state: announcement, reason, since } = anycast;
  const style = announcement === "announced" && reason === "" ? "good" : "warn";
  return [
    ["anycast", cell(`${announcement} since ${since}${reason === "" ? "" : `: ${reason}`}`, style)],
  ];
}

function upstreamRow(status: UpstreamStatus): readonly [string, Cell] {
  const { upstream, state: breakerState, answered, failed, error } = status;
  const reason = error === null ? "" : `: ${error}`;
  const text = `${breakerState}, answered ${answered}, failed ${failed}${reason}`;
  // The state is that of a circuit breaker: "closed" means that the resolver is in use.
  return [`resolver ${upstream}`, cell(text, breakerState === "closed" ? "good" : "warn")];
}

/** Shows the fingerprint too, which a user compares to trust a self-signed certificate. */
function apiRows(api: NonNullable<StatusDocument["api"]> | null): (readonly [string, Cell])[] {
  if (api === null) return [];
  const { fingerprint, selfSigned, expiresAt } = api.certificate;
  const kind = selfSigned ? "self-signed, " : "";
  return [
    ["api", cell(api.url)],
    ["certificate", cell(`${kind}valid until ${expiresAt.slice(0, 10)} (of the API)`)],
    ["fingerprint", cell(fingerprint)],
  ];
}

function xdpRows(xdp: XdpDocument | null): readonly (readonly [string, Cell])[] {
  if (xdp === null) return [];
  if (xdp.refusal !== null) return [["xdp", cell(`not in use: ${xdp.refusal}`, "bad")]];

  const rows = xdp.interfaces.map((xdpInterface): [string, Cell] => [
    `xdp ${xdpInterface.name}`,
    xdpInterface.refusal === null
      ? cell(`mode ${xdp.mode}, ${outcomesText(xdpInterface)}`, "good")
      : cell(`not in use: ${xdpInterface.refusal}`, "bad"),
  ]);

  // The fraction of recent UDP queries that XDP has answered, if that is known.
  if (typeof xdp.recentPart !== "number") return rows;
  return [
    ...rows,
    ["xdp", cell(`answers ${(100 * xdp.recentPart).toFixed(1)} % of recent UDP queries`)],
  ];
}

/** `answered 7, passed 3 (option 2, type 1)` */
function outcomesText({ answers, passed }: Pick<XdpDocument, "answers" | "passed">): string {
  const counts = Object.entries(passed).filter(([, count]) => count > 0);
  const sum = counts.reduce((total, [, count]) => total + count, 0);
  const reasons = counts.map(([reason, count]) => `${reason} ${count}`).join(", ");
  return `answered ${answers}, passed ${sum}${reasons === "" ? "" : ` (${reasons})`}`;
}

function endpointsCell(counts: EndpointCounts): Cell {
  if (counts.total === 0) return cell("none");
  const { text, style } = countsCell(counts.total, (status) => counts[status]);
  // `forced` counts the states that an operator has set.
  const { forced, waiting = 0 } = counts;
  const more = [
    ...(forced === 0 ? [] : [`; ${forced} forced`]),
    ...(waiting === 0
      ? []
      : [`; ${waiting} healthy again, but not yet in answers (see azimuth resume)`]),
  ];
  return cell(`${text}${more.join("")}`, style);
}

function shareRow({ policy, pop, given, wanted }: ShareDifference): readonly [string, Cell] {
  const [actualPercent, wantedPercent] = [given, wanted].map(
    (part) => `${Math.round(100 * part)} %`,
  );
  const text = `${pop} gets ${actualPercent} of the answers instead of ${wantedPercent}`;
  return [`policy ${policy}`, cell(text, "warn")];
}

export function transitionsText(list: readonly TransitionDocument[], colour: boolean): string {
  if (list.length === 0) return "Nothing has changed yet.\n";
  return tableText(
    [
      { heading: "TIME" },
      { heading: "KIND" },
      { heading: "SUBJECT" },
      { heading: "FROM" },
      { heading: "TO" },
      { heading: "REASON" },
    ],
    list.map((transition) => [
      cell(transition.at, "dim"),
      cell(transition.kind),
      cell(transition.subject, "bold"),
      state(transition.from),
      state(transition.to),
      cell(transition.reason),
    ]),
    colour,
  );
}

export function auditText(list: readonly AuditDocument[], colour: boolean): string {
  if (list.length === 0) return "There are no changes yet.\n";
  return tableText(
    [
      { heading: "TIME" },
      { heading: "WHO" },
      { heading: "FROM" },
      { heading: "OPERATION" },
      { heading: "PARAMETERS" },
      { heading: "RESULT" },
    ],
    list.map((entry) => [
      cell(entry.at, "dim"),
      cell(entry.who === "" ? "-" : entry.who, "bold"),
      cell(nameWithFollower(entry.from, entry.follower)),
      cell(entry.operation),
      cell(
        Object.entries(entry.parameters)
          .map(([name, value]) => `${name}=${value}`)
          .join(" "),
      ),
      entry.status < 400 ? cell("done", "good") : cell(entry.detail, "bad"),
    ]),
    colour,
  );
}

function zonesCell({ zones, staleZones = [] }: StatusDocument): Cell {
  if (staleZones.length === 0) return cell(zones);
  const more = staleZones.length - STALE_NAMED_MAX;
  const names = staleZones.slice(0, STALE_NAMED_MAX).join(", ");
  return cell(`${zones}, stale: ${names}${more > 0 ? ` and ${more} more` : ""}`, "warn");
}

function conditionCell({ ok, reasons, warnings = [] }: Condition): Cell {
  if (ok && warnings.length > 0) return cell(`yes, but ${warnings.join("; ")}`, "warn");
  return ok ? cell("yes", "good") : cell(`no: ${reasons.join("; ")}`, "bad");
}

function formatMiB(octets: number): string {
  return (octets / MIB).toFixed(1);
}
