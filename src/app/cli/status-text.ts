// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a running server as text for people: the server as a whole, the last transitions and
 * the audit log. Programs use `--json`; these forms may change with every version.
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
/** Stale zones that the status names. */
const STALE_NAMED_MAX = 5;

export function statusText(status: StatusDocument, colour: boolean): string {
  const usedShare = Math.ceil((100 * status.tableOctetsUsed) / status.tableOctetsMax);
  const memory = `${mib(status.tableOctetsUsed)} of ${mib(status.tableOctetsMax)} MiB, ${usedShare} %`;
  const table = `revision ${status.revision}, epoch ${status.epoch}, ${status.source}`;
  const program = `version ${status.version}, pid ${status.pid}, kernel ${status.kernel}`;
  const head = listText(
    [
      ["server", cell(status.name, "bold")],
      ["program", cell(program)],
      ["started", cell(status.startedAt)],
      ["live", condition(status.live)],
      ["ready", condition(status.ready)],
      ["table", cell(table)],
      ["digest", cell(status.digest === "" ? "none yet" : status.digest)],
      ["memory", cell(memory)],
      ["zones", zonesCell(status)],
      ["endpoints", endpointsCell(status.endpoints)],
      ...(status.shares ?? []).map(shareRow),
      ["listen", cell(status.listen.length === 0 ? "nowhere" : status.listen.join(", "))],
      ...dropRows(status.socketDrops ?? 0),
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

/** Only if there are any. */
function dropRows(drops: number): (readonly [string, Cell])[] {
  const text = `${drops} datagrams, because socket buffers were full`;
  return drops === 0 ? [] : [["dropped", cell(text, "warn")]];
}

/** The regular resolvers, and the last overload with its causes if there was one. */
function overloadRows(overload: OverloadStatus | null): (readonly [string, Cell])[] {
  if (overload === null) return [];
  const { refusal, regularNetworks, last } = overload;
  const networks = `${regularNetworks} regular ${regularNetworks === 1 ? "network" : "networks"}`;
  const priority = refusal === null ? `${networks}, valid cookies` : `not in force: ${refusal}`;
  if (last === null) return [["priority", cell(priority)]];
  const { since, until, dropped } = last;
  const span = until === null ? `since ${since}` : `from ${since} to ${until}`;
  const causesCell = (causes: typeof last.zones): Cell =>
    cell(causes.map((one) => `${one.name} ${one.queriesPerSecond}/s`).join(", ") || "unknown");
  return [
    ["priority", cell(priority)],
    ["overload", cell(`${span}, ${dropped} queries dropped`, until === null ? "bad" : "plain")],
    ["  zones", causesCell(last.zones)],
    ["  senders", causesCell(last.networks)],
  ];
}

/** `announced since 2026-12-20T11:00:00.000Z`, and why if that is not plain. */
function anycastRows(anycast: AnycastStatus | null): (readonly [string, Cell])[] {
  if (anycast === null) return [];
  const { state: now, reason, since } = anycast;
  const style = now === "announced" && reason === "" ? "good" : "warn";
  return [["anycast", cell(`${now} since ${since}${reason === "" ? "" : `: ${reason}`}`, style)]];
}

/** `resolver 10.0.0.1:53   open, answered 7, failed 5: it did not answer` */
function upstreamRow(one: UpstreamStatus): readonly [string, Cell] {
  const { upstream, state: now, answered, failed, error } = one;
  const reason = error === null ? "" : `: ${error}`;
  const text = `${now}, answered ${answered}, failed ${failed}${reason}`;
  return [`resolver ${upstream}`, cell(text, now === "closed" ? "good" : "warn")];
}

/** The fingerprint is what a client compares when it meets a self-signed certificate. */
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

/** Answers at XDP, if they are wanted: where, how many, and why others went to the sockets. */
function xdpRows(xdp: XdpDocument | null): readonly (readonly [string, Cell])[] {
  if (xdp === null) return [];
  if (xdp.refusal !== null) return [["xdp", cell(`not in use: ${xdp.refusal}`, "bad")]];
  const rows = xdp.interfaces.map((one): [string, Cell] => [
    `xdp ${one.name}`,
    one.refusal === null
      ? cell(`mode ${xdp.mode}, ${outcomesText(one)}`, "good")
      : cell(`not in use: ${one.refusal}`, "bad"),
  ]);
  if (typeof xdp.recentPart !== "number") return rows;
  return [
    ...rows,
    ["xdp", cell(`answers ${(100 * xdp.recentPart).toFixed(1)} % of recent UDP queries`)],
  ];
}

/** `answered 7, passed 3 (option 2, type 1)` */
function outcomesText({ answers, passed }: Pick<XdpDocument, "answers" | "passed">): string {
  const all = Object.entries(passed).filter(([, count]) => count > 0);
  const sum = all.reduce((before, [, count]) => before + count, 0);
  const reasons = all.map(([reason, count]) => `${reason} ${count}`).join(", ");
  return `answered ${answers}, passed ${sum}${reasons === "" ? "" : ` (${reasons})`}`;
}

function endpointsCell(counts: EndpointCounts): Cell {
  if (counts.total === 0) return cell("none");
  const { text, style } = countsCell(counts.total, (status) => counts[status]);
  const { forced, waiting = 0 } = counts;
  const more = [
    ...(forced === 0 ? [] : [`; ${forced} forced`]),
    ...(waiting === 0
      ? []
      : [`; ${waiting} healthy again, but not yet in answers (see azimuth resume)`]),
  ];
  return cell(`${text}${more.join("")}`, style);
}

/** `policy www   fra gets 81 % of the answers instead of 50 %` */
function shareRow({ policy, pop, given, wanted }: ShareDifference): readonly [string, Cell] {
  const [real, right] = [given, wanted].map((part) => `${Math.round(100 * part)} %`);
  const text = `${pop} gets ${real} of the answers instead of ${right}`;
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
    list.map((each) => [
      cell(each.at, "dim"),
      cell(each.kind),
      cell(each.subject, "bold"),
      state(each.from),
      state(each.to),
      cell(each.reason),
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
    list.map((each) => [
      cell(each.at, "dim"),
      cell(each.who === "" ? "-" : each.who, "bold"),
      cell(nameWithFollower(each.from, each.follower)),
      cell(each.operation),
      cell(
        Object.entries(each.parameters)
          .map(([name, value]) => `${name}=${value}`)
          .join(" "),
      ),
      each.status < 400 ? cell("done", "good") : cell(each.detail, "bad"),
    ]),
    colour,
  );
}

/** `3, stale: example.org.` */
function zonesCell({ zones, staleZones = [] }: StatusDocument): Cell {
  if (staleZones.length === 0) return cell(zones);
  const more = staleZones.length - STALE_NAMED_MAX;
  const names = staleZones.slice(0, STALE_NAMED_MAX).join(", ");
  return cell(`${zones}, stale: ${names}${more > 0 ? ` and ${more} more` : ""}`, "warn");
}

function condition({ ok, reasons, warnings = [] }: Condition): Cell {
  if (ok && warnings.length > 0) return cell(`yes, but ${warnings.join("; ")}`, "warn");
  return ok ? cell("yes", "good") : cell(`no: ${reasons.join("; ")}`, "bad");
}

function mib(octets: number): string {
  return (octets / MIB).toFixed(1);
}
