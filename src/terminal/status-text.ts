// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a running server as text for people: the server as a whole, its zones, its endpoints
 * and the last transitions. Programs use `--json`; these forms may change with every version.
 */
import type {
  AnycastStatus,
  AuditDocument,
  Condition,
  EndpointCounts,
  EndpointStatus,
  ShareDifference,
  StatusDocument,
  TransitionDocument,
  XdpDocument,
  ZoneStatus,
} from "../control/documents.ts";
import type { UpstreamStatus } from "../control/upstreams.ts";
import { type HealthStatus, healthStatuses } from "../health/types.ts";
import { type Cell, cell, listText, paint, type Style, tableText } from "./table.ts";

const MIB = 1024 * 1024;
/** Stale zones that the status names. */
const STALE_NAMED_MAX = 5;

/** Styles of the words for states, of all kinds of things together. */
const STATE_STYLES: Readonly<Record<string, Style>> = {
  up: "good",
  loaded: "good",
  running: "good",
  degraded: "warn",
  draining: "warn",
  stale: "warn",
  loading: "warn",
  unknown: "warn",
  down: "bad",
  failed: "bad",
  dead: "bad",
};

export const state = (text: string): Cell => cell(text, STATE_STYLES[text] ?? "plain");

/** `11 of 12 up, 1 draining`. */
export function countsCell(total: number, countOf: (status: HealthStatus) => number): Cell {
  const up = countOf("up");
  const others = healthStatuses
    .filter((status) => status !== "up" && countOf(status) > 0)
    .map((status) => `${countOf(status)} ${status}`);
  const text = [`${up} of ${total} up`, ...others].join(", ");
  return cell(text, up === total ? "good" : up === 0 ? "bad" : "warn");
}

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
    ["certificate", cell(`${kind}valid until ${expiresAt.slice(0, 10)}`)],
    ["fingerprint", cell(fingerprint)],
  ];
}

/** Answers at XDP, if they are wanted: where, how many, and why others went to the sockets. */
function xdpRows(xdp: XdpDocument | null): readonly (readonly [string, Cell])[] {
  if (xdp === null) return [];
  if (xdp.refusal !== null) return [["xdp", cell(`not in use: ${xdp.refusal}`, "bad")]];
  return xdp.interfaces.map((one) => [
    `xdp ${one.name}`,
    one.refusal === null
      ? cell(`mode ${xdp.mode}, ${outcomesText(one)}`, "good")
      : cell(`not in use: ${one.refusal}`, "bad"),
  ]);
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
    ...(waiting === 0 ? [] : [`; ${waiting} healthy again, without clients yet`]),
  ];
  return cell(`${text}${more.join("")}`, style);
}

/** `policy www   fra gets 81 % of the answers instead of 50 %` */
function shareRow({ policy, pop, given, wanted }: ShareDifference): readonly [string, Cell] {
  const [real, right] = [given, wanted].map((part) => `${Math.round(100 * part)} %`);
  const text = `${pop} gets ${real} of the answers instead of ${right}`;
  return [`policy ${policy}`, cell(text, "warn")];
}

export function zonesText(zones: readonly ZoneStatus[], colour: boolean): string {
  if (zones.length === 0) return "There are no zones.\n";
  const hasMembers = zones.some(({ member }) => member !== null);
  const table = tableText(
    [
      { heading: "ZONE" },
      { heading: "STATE" },
      { heading: "SERIAL", right: true },
      { heading: "OWNERS", right: true },
      { heading: "SOURCE" },
      { heading: "LOADED" },
      ...(hasMembers ? [{ heading: "CATALOG" }, { heading: "GROUP" }] : []),
      { heading: "FILE" },
    ],
    zones.map((zone) => [
      cell(zone.zone, "bold"),
      state(zone.state),
      cell(zone.serial),
      cell(zone.owners),
      cell(zone.source),
      cell(zone.loadedAt ?? "-"),
      ...(hasMembers ? [cell(zone.member?.catalog ?? "-"), cell(zone.member?.group ?? "-")] : []),
      cell(zone.file),
    ]),
    colour,
  );
  const faults = zones.map(
    (zone) =>
      faultLines(`faults of ${zone.zone}`, firstFaults(zone), colour) +
      faultLines(`catalog ${zone.zone}`, catalogLines(zone.catalog), colour),
  );
  return table + faults.join("");
}

/** Findings of one zone in the list of all, errors first. A thousand of one would hide the others. */
const ZONE_FAULTS_SHOWN = 5;

function firstFaults({ zone, faults }: ZoneStatus): readonly string[] {
  const more = faults.length - ZONE_FAULTS_SHOWN;
  if (more <= 1) return faults;
  return [...faults.slice(0, ZONE_FAULTS_SHOWN), `${more} more: azimuth zone status ${zone}`];
}

/** What of a catalog an operator should look after. */
function catalogLines(catalog: ZoneStatus["catalog"]): readonly string[] {
  if (catalog === null) return [];
  const { broken, clashes, withoutPrimaries } = catalog;
  return [
    ...(broken === null ? [] : [`it cannot be used, and its members stay as they were: ${broken}`]),
    ...clashes.map(({ zone, owner }) => `${zone} already belongs to ${owner}`),
    ...(withoutPrimaries === 0 ? [] : [`members without primaries: ${withoutPrimaries}`]),
  ];
}

export function endpointsText(endpoints: readonly EndpointStatus[], colour: boolean): string {
  if (endpoints.length === 0) return "There are no endpoints.\n";
  const hasTls = endpoints.some((one) => one.addresses.some((each) => each.certificateExpiresAt));
  const rows = endpoints.flatMap((endpoint) => {
    const head = [cell(endpoint.endpoint, "bold"), cell(endpoint.pop), state(endpoint.status)];
    // Only the first address stands beside the endpoint; the others belong to the line above.
    const addresses = endpoint.addresses.map((each) => [
      cell(each.address),
      state(each.status),
      cell(each.rttMs === null ? "-" : each.rttMs.toFixed(1)),
      cell(each.since ?? "-"),
      ...(hasTls ? [cell(each.certificateExpiresAt?.slice(0, 10) ?? "-")] : []),
      cell(each.reason),
    ]);
    const blank = [cell(""), cell(""), cell("")];
    if (addresses.length === 0) return [head];
    return addresses.map((each, i) => [...(i === 0 ? head : blank), ...each]);
  });
  return tableText(
    [
      { heading: "ENDPOINT" },
      { heading: "POP" },
      { heading: "STATUS" },
      { heading: "ADDRESS" },
      { heading: "PROBE" },
      { heading: "RTT MS", right: true },
      { heading: "SINCE" },
      ...(hasTls ? [{ heading: "CERTIFICATE" }] : []),
      { heading: "REASON" },
    ],
    rows,
    colour,
  );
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
      cell(each.from),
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

/** Faults under a heading; "" if there are none. */
export function faultLines(heading: string, faults: readonly string[], colour: boolean): string {
  if (faults.length === 0) return "";
  const lines = faults.map((line) => `  ${paint(line, "plain", colour)}\n`);
  return `\n${paint(heading, "bold", colour)}\n${lines.join("")}`;
}

function mib(octets: number): string {
  return (octets / MIB).toFixed(1);
}
