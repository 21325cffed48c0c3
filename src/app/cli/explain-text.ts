// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the output of `azimuth explain`: first the endpoint that was picked, then the steps that
 * led to it: the client, its location in the map, the resulting plan, the result for each
 * candidate, and the reply.
 */
import { describeScope } from "../../base/common/scope-text.ts";
import {
  type Cell,
  cell,
  listText,
  paint,
  printable,
  type Style,
  tableText,
} from "../../runtime/terminal/table.ts";
import type { ExplainDocument } from "../../state/documents/documents.ts";

/** How a policy chose the answer. It is null in an explanation of a name that is not steered. */
type Steering = NonNullable<ExplainDocument["steering"]>;
type Candidate = Steering["candidates"][number];
/** A POP to which the client may be sent, with one of its pools. */
type Site = Steering["sites"][number];

const REFLECTED_ROWS = [
  ["policy", cell("none: a REFLECT record shows the addresses of the query")],
] as const;
const PROHIBITED_ROWS = [
  ["refused", cell("the zone's allowQuery does not admit this client")],
] as const;

export function explainText(explanation: ExplainDocument, colour: boolean): string {
  // `hints` are steered addresses that are filled into a record, such as `ipv4hint` of HTTPS. Each
  // has a pick of its own.
  const { steering, hints } = explanation;
  const sourceRows = listSourceRows(explanation);
  const [question, ...request] = listRequestRows(explanation);
  const pick = steering === null ? [] : listPickRows(steering);
  const parts = [listText([question!, ...pick, ...request, ...sourceRows], colour)];
  if (steering !== null) parts.push(...formatPlanTables(steering, colour));

  for (const hint of hints) {
    const heading = ["hint", cell(hint.key, "bold")] as const;
    const rows = [heading, ...listPickRows(hint.steering), ...listSteeringRows(hint.steering)];
    parts.push(listText(rows, colour));
    parts.push(...formatPlanTables(hint.steering, colour));
  }

  parts.push(formatReply(explanation, colour));
  parts.push(...(explanation.warnings ?? []).map((line) => `warning: ${printable(line)}\n`));
  return parts.join("\n");
}

/** Lists where the answer comes from. An answer with hints has such rows for each hint instead. */
function listSourceRows(explanation: ExplainDocument): readonly (readonly [string, Cell])[] {
  const { steering, hints } = explanation;
  // An empty reply means that this server sends no answer from its table.
  const isAnsweredHere = explanation.zone !== null && explanation.replyBase64 !== "";
  if (hints.length > 0 || !isAnsweredHere) return [];
  if (explanation.prohibited) return PROHIBITED_ROWS;
  return explanation.reflected && steering === null ? REFLECTED_ROWS : listSteeringRows(steering);
}

function formatPlanTables(steering: Steering, colour: boolean): string[] {
  // An ALIAS has no map, or its addresses have no POP. They are all in the reply, and need no
  // tables.
  if (steering.map === "" || steering.candidates.some(({ pop }) => pop === "")) return [];

  const parts = [formatCandidateTable(steering, colour)];
  // An explanation from a past table (--at) has the answer, but not the POPs that led to it.
  if (steering.sites.length > 0) parts.unshift(formatPopTable(steering, colour));
  if (steering.shares?.length) parts.unshift(formatSharesTable(steering.shares, colour));
  if (steering.dropped.length > 0) parts.push(formatDroppedTable(steering, colour));
  return parts;
}

function listRequestRows(explanation: ExplainDocument): (readonly [string, Cell])[] {
  const { question, client, subnet, zone } = explanation;
  const from = subnet === "" ? client : `${client}, for the network ${subnet}`;
  const source = explanation.synthesized ? ", synthesized from a wildcard" : "";
  const where =
    zone === null ? "none on this server" : `${zone} serial ${explanation.serial}${source}`;
  return [
    ["question", cell(`${question.name} ${question.type}`, "bold")],
    ["client", cell(from)],
    ["zone", cell(where)],
    /** The version of the table. */
    ["epoch", cell(explanation.epoch)],
  ];
}

function listSteeringRows(steering: Steering | null): (readonly [string, Cell])[] {
  if (steering === null) return [["policy", cell("none: the answer comes from the zone file")]];
  if (steering.map === "") return [["policy", cell(steering.policy)]];

  const list = steering.list === undefined ? "" : `, listed in ${steering.list}`;
  const layer =
    steering.layer === "site"
      ? "site: the query has no client subnet, so the location of this server is used"
      : `${steering.layer}, a network of ${steering.networkBits} bits${list}`;
  const plan = `row ${steering.planRow}, ${steering.planState}`;
  const planStyle = steering.allDownRule ? "bad" : "plain";

  return [
    ["policy", cell(steering.policy)],
    ...(steering.branch === undefined ? [] : [["branch", cell(steering.branch, "bold")] as const]),
    ["map", cell(steering.map)],
    ["layer", cell(layer)],
    ["region", cell(steering.region, "bold")],
    ...listDetourRows(steering),
    ["scope", cell(describeScope(steering.scope, steering.scopeCause))],
    ["picker", cell(pickerText(steering))],
    ...(steering.shared === undefined
      ? []
      : [["shared", cell(sharedText(steering.shared))] as const]),
    [
      "plan",
      cell(
        steering.allDownRule ? `${plan}; no endpoint is available, so allDown applies` : plan,
        planStyle,
      ),
    ],
  ];
}

/** Returns a row only if the clients of the region are not sent where the policy prefers. */
function listDetourRows({ destination }: Steering): (readonly [string, Cell])[] {
  const { why = "", detail = "" } = destination ?? {};
  if (!["failover", "load", "recovering", "all-down"].includes(why)) return [];
  return [["why", cell(detail || "a recovered POP gets its clients back gradually", "warn")]];
}

/** The picker is the method that chooses among the candidates. */
function pickerText({ picker, machines, bundled }: Steering): string {
  const used =
    machines === undefined ? "" : `, each name uses ${machines} of the endpoints of a POP`;
  return `${picker}${used}${bundled ? ", from one fixed group of endpoints (a DNSSEC bundle)" : ""}`;
}

function formatSharesTable(shares: NonNullable<Steering["shares"]>, colour: boolean): string {
  const percent = (part: number): Cell => cell(`${Number((100 * part).toFixed(2))} %`);
  const families = [
    ["A", "partV4"],
    ["AAAA", "partV6"],
    ["OTHER", "partOther"],
  ] as const;
  const used = families.filter(([, key]) => shares.some((share) => share[key] > 0));
  const isAlike = used.every(([, key]) =>
    shares.every((share) => share[key] === share[used[0]![1]]),
  );
  const shown = isAlike ? used.slice(0, 1) : used;

  return tableText(
    [
      { heading: " " },
      { heading: "BRANCH" },
      { heading: "SHARE", right: true },
      ...shown.map(([type]) => ({
        heading: isAlike ? "NOW" : `NOW, ${type}`,
        right: true as const,
      })),
      { heading: "WHY" },
    ],
    shares.map((share) => [
      cell(share.picked ? "*" : " ", "good"),
      cell(share.branch, share.picked ? "bold" : "plain"),
      percent(share.share),
      ...shown.map(([, key]) => percent(share[key])),
      cell(share.why, share.state === "up" ? "plain" : "warn"),
    ]),
    colour,
  );
}

/**
 * Describes how a region's clients are shared among POPs, such as "fra 70 %, ams 30 %, by load".
 */
function sharedText({ by, pops }: NonNullable<Steering["shared"]>): string {
  const parts = pops.map(({ pop, part }) => `${pop} ${Math.round(100 * part)} %`);
  const notes = pops.flatMap(({ pop, fullRatio = 0, resource, doubted }) => [
    ...(resource ? [`; ${pop} uses ${Math.round(100 * fullRatio)} % of its ${resource}`] : []),
    ...(doubted ? [`; the load reports of ${pop} are implausible`] : []),
  ]);
  return `${parts.join(", ")}, by ${by}${notes.join("")}`;
}

const CANDIDATES_SHOWN = 16;

function formatCandidateTable(steering: Steering, colour: boolean): string {
  if (steering.candidates.length === 0) {
    return steering.allDownRule
      ? "The policy has no endpoint to choose from for this query.\n"
      : "The pool that serves this client has no endpoint for this type. Later pools answer in its place only with `families: apart`.\n";
  }

  // `picked` is in the answer. `kept` was available to be picked.
  const sortRank = (candidate: Candidate): number =>
    candidate.picked ? 0 : candidate.kept ? 1 : 2;
  const sorted = steering.candidates.toSorted((a, b) => sortRank(a) - sortRank(b));
  const more = sorted.length - CANDIDATES_SHOWN;
  const hasNotes = sorted.some(({ notes }) => notes.length > 0);
  const rows = sorted
    .slice(0, CANDIDATES_SHOWN)
    .map((candidate) => [
      cell(markOf(candidate), styleOf(candidate)),
      cell(candidate.endpoint, candidate.picked ? "bold" : "plain"),
      cell(candidate.pop),
      cell(candidate.rank),
      cell(candidate.weight),
      cell(candidate.why, styleOf(candidate)),
      cell(candidate.notes.join("; "), "dim"),
    ]);

  const text = tableText(
    [
      { heading: " " },
      { heading: "CANDIDATE" },
      { heading: "POP" },
      { heading: "RANK", right: true },
      { heading: "WEIGHT", right: true },
      { heading: "WHY" },
      { heading: hasNotes ? "HEALTH" : "" },
    ],
    rows,
    colour,
  );
  return more > 0 ? `${text}  and ${more} more\n` : text;
}

/** `*` is in the answer, `+` could have been, `-` could not. */
function markOf(candidate: Candidate): string {
  return candidate.picked ? "*" : candidate.kept ? "+" : "-";
}

function styleOf(candidate: Candidate): Style {
  return candidate.picked ? "good" : candidate.kept ? "plain" : "warn";
}

/**
 * The most endpoints that are shown as not being candidates. Those that would be preferred come
 * first.
 */
const DROPPED_SHOWN = 8;

function formatDroppedTable({ dropped }: Steering, colour: boolean): string {
  const text = tableText(
    [{ heading: "NO CANDIDATE" }, { heading: "WHY" }],
    dropped.slice(0, DROPPED_SHOWN).map((entry) => [cell(entry.endpoint), cell(entry.why, "dim")]),
    colour,
  );
  const more = dropped.length - DROPPED_SHOWN;
  return more > 0 ? `${text}  and ${more} more\n` : text;
}

/** POPs that are shown after the last one that serves. */
const SITES_BEHIND = 4;

/**
 * Formats the POPs to which the client may be sent, in the order in which they are tried: those
 * that were skipped, those that serve, and the next ones.
 */
function formatPopTable({ sites }: Steering, colour: boolean): string {
  const lastServing = sites.findLastIndex((site) => site.serves);
  const shown = sites.slice(0, lastServing + 1 + SITES_BEHIND);
  const hasLatency = shown.some(({ latencyMs }) => latencyMs !== undefined);

  const rows = shown.map((site) => buildPopRow(site, hasLatency));

  const text = tableText(
    [
      { heading: " " },
      { heading: "POP" },
      { heading: "POOL" },
      { heading: "DISTANCE", right: true },
      ...(hasLatency ? [{ heading: "LATENCY" }] : []),
      { heading: "ENDPOINTS" },
      { heading: "NOTE" },
    ],
    rows,
    colour,
  );
  const more = sites.length - shown.length;
  return more > 0 ? `${text}  and ${more} more after them\n` : text;
}

function buildPopRow(site: Site, hasLatency: boolean): Cell[] {
  // `living` counts the endpoints that take clients. The mark is "*" if the POP serves, and "-" if
  // it cannot.
  const { living, distanceKm, serves } = site;
  const idleMark = living === 0 ? "-" : " ";
  return [
    serves ? cell("*", "good") : cell(idleMark, "warn"),
    cell(site.pop ?? "all POPs", serves ? "bold" : "plain"),
    cell(site.pool),
    cell(distanceKm === null ? "by weight" : `${distanceKm} km${site.byCable ? " by cable" : ""}`),
    ...(hasLatency ? [cell(latencyText(site))] : []),
    buildHealthCell(site),
    cell(listPopNotes(site).join(", ")),
  ];
}

function buildHealthCell({ living, endpoints, status }: Site): Cell {
  const upCount = living === endpoints ? `all ${endpoints}` : `${living} of ${endpoints}`;
  const health = `${upCount} ${status ?? "up"}`;
  if (living === 0) return cell(health, "bad");
  return cell(health, living < endpoints ? "warn" : "plain");
}

function listPopNotes(site: Site): string[] {
  const seenBy = site.unreached === true ? " (seen by browsers)" : "";
  return [
    site.serves ? "serves" : "",
    site.policy === undefined ? "" : `policy ${site.policy}`,
    site.leftOut === true ? "left out by the policy's option skip" : "",
    site.belowMinUpRatio === true ? "its pool is below minUpRatio" : "",
    site.downHere === true ? `down for this region${seenBy}` : "",
    site.standby ? "standby" : "",
    site.otherRow ? "last resort" : "",
  ].filter((note) => note !== "");
}

function latencyText({ latencyMs, latencyBy }: Site): string {
  if (latencyMs === undefined) return "-";
  return `${latencyMs} ms, by ${latencyBy}`;
}

function listPickRows(steering: Steering): readonly (readonly [string, Cell])[] {
  const picked = steering.candidates.filter((candidate) => candidate.picked);
  const names = picked
    .map(({ endpoint, pop }) => (pop === "" ? endpoint : `${endpoint} (${pop})`))
    .join(", ");
  return [
    ["pick", picked.length === 0 ? cell("nothing", "warn") : cell(names, "good")],
    ["TTL", cell(`${steering.ttlSecs} s`)],
  ];
}

function formatReply(explanation: ExplainDocument, colour: boolean): string {
  const heading = paint("reply", "dim", colour);
  if (explanation.replyText.trim() === "") return `${heading}  no answer is sent\n`;
  const lines = explanation.replyText.trimEnd().split("\n");
  return `${heading}\n${lines.map((line) => `  ${replyLine(line)}`.trimEnd()).join("\n")}\n`;
}

/** The only external text whose tabs are preserved, so that it is formatted as by dig. */
function replyLine(line: string): string {
  return line.split("\t").map(printable).join("\t");
}
