// SPDX-License-Identifier: Apache-2.0
/**
 * Sums up the API's explanation of an answer in one sentence, the verdict at the top of the tab
 * Explain. For a steered name it says which POP the client goes to, and why.
 */
import { listText } from "../../../base/common/list-text.ts";
import type { ExplainDocument, SteeringExplanation } from "../../../state/documents/documents.ts";
import { isCause, movedTone, targetText } from "../overview/clients.ts";
import { bareName, numberText, percentText, regionText, type Tone } from "../parts/words.ts";

export interface Verdict {
  readonly text: string;
  readonly tone: Tone;
}

type ExplainedPop = SteeringExplanation["sites"][number];
type RegionDestination = NonNullable<SteeringExplanation["destination"]>;

/** By number (RFC 1035 §4.1.1, RFC 6672 §2.2). */
const RCODES = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN"];

/**
 * Whether a policy chose POPs by region. The addresses of an ALIAS have no map or no POP, so they
 * do not count.
 */
export const isSteered = ({ map, candidates }: SteeringExplanation): boolean =>
  map !== "" && !candidates.some(({ pop }) => pop === "");

export function buildExplainVerdict(story: ExplainDocument): Verdict {
  const { question, zone, replyBase64, replyText } = story;
  // For an HTTPS record, the decision for its first address hint stands for the answer.
  const steering = story.steering ?? story.hints[0]?.steering;
  if (zone === null) return { tone: "warn", text: `This server has no zone for ${question.name}` };
  if (story.prohibited) {
    const text = `The zone ${zone} is private, and refuses this client (${story.client}).`;
    return { tone: "warn", text };
  }
  // No reply is sent. The text then has the reason, as a comment in the style of dig.
  if (replyBase64 === "") {
    return { tone: "", text: replyText.replace(/^;; /, "").trim() || "No answer is sent." };
  }
  if (steering !== undefined && isSteered(steering))
    return buildSteeredVerdict(steering, question.type);

  const name = bareName(question.name);
  // Reads RCODE and the two octets of ANCOUNT from the header of the reply (RFC 1035 §4.1.1).
  const [, , , flags = 0, , , ancountHigh, ancountLow] = Uint8Array.from(atob(replyBase64), (c) =>
    c.charCodeAt(0),
  );
  // RCODE is the low four bits: 0 is NOERROR and 3 is NXDOMAIN.
  const rcode = flags & 0xf;
  if (rcode === 3) return { tone: "warn", text: `${name} does not exist in the zone ${zone}` };
  if (rcode !== 0) {
    return { tone: "bad", text: `All clients get ${RCODES[rcode] ?? "an error"} for ${name}.` };
  }

  if (steering !== undefined) {
    return {
      tone: "",
      text: `${name} is not steered by region: its answer comes from ${steering.policy}`,
    };
  }
  if (story.reflected) {
    return { tone: "", text: `${name} has a REFLECT record: it shows the addresses of the query.` };
  }
  const result =
    ancountHigh === 0 && ancountLow === 0 ? `no ${question.type} record` : "the same answer";
  return {
    tone: "",
    text: `No policy steers this query: all clients get ${result} from the zone ${zone}`,
  };
}

const ANSWERS_MAX = 4;

/** The data of the reply's answer section, such as its addresses; "" if it has none. */
export function describeAnswerData({ answers = [] }: ExplainDocument): string {
  return listText(answers, ANSWERS_MAX);
}

function describeClient(region: string): string {
  if (region === "default") return "A client that the map does not know";
  if (region === "site") return "A resolver near this server";
  return region.startsWith("net/") ? `The ${regionText(region)}` : regionText(region);
}

/**
 * Builds "<client> goes to <POPs>, because <reason>." `candidates` are the endpoints that could
 * answer this client, and `sites` the POPs of each pool in the order in which they are tried.
 * `destination` is where all clients of the region go, and why.
 */
function buildSteeredVerdict(steering: SteeringExplanation, type: string): Verdict {
  const { candidates, sites, destination } = steering;
  const client = describeClient(steering.region);
  const pops = [...new Set(candidates.filter(({ picked }) => picked).map(({ pop }) => pop))];
  if (pops.length === 0) return buildNoEndpointVerdict(steering, client, type);

  const site = sites.find(({ pop, serves }) => serves && pop === pops[0]);
  const branchProblems = describeBranchProblems(steering);
  const where = describePops(pops, site) + describeBranch(steering, branchProblems);
  const reason = destination ? explainDestination(steering, destination, site) : "";

  // A full or draining POP keeps some of its clients. If this client is one of them and the region
  // has several POPs, the POP's state is the reason for the split, not for going there.
  if (destination && pops.some((pop) => isCause(destination, pop))) {
    const text = `${client} is split, because ${reason}: ${targetText(destination)}. This client goes to ${where}.`;
    if (destination.pops.length > 1) return { tone: movedTone(destination), text };
  }

  const because = reason && `, because ${reason}`;
  const isSplit = (destination?.pops.length ?? 0) > 1;
  const split = isSplit ? ` The region is split: ${targetText(destination!)}.` : "";
  const tone = (destination && movedTone(destination)) || (branchProblems === "" ? "good" : "warn");
  return { tone, text: `${client} goes to ${where}${because}.${split}` };
}

function buildNoEndpointVerdict(
  { destination }: SteeringExplanation,
  client: string,
  type: string,
): Verdict {
  const isAllDown = destination?.why === "all-down";
  const why = isAllDown
    ? destination.detail
    : `none that is in service has a record of type ${type}`;
  return { tone: isAllDown ? "bad" : "warn", text: `${client} gets no endpoint, because ${why}.` };
}

function describePops(pops: readonly string[], site: ExplainedPop | undefined): string {
  const km = pops.length === 1 ? (site?.distanceKm ?? null) : null;
  const way = site?.byCable ? " by cable" : "";
  return pops.join(" and ") + (km === null ? "" : `, ${kmText(km)} away${way}`);
}

function describeBranchProblems({ shares = [] }: SteeringExplanation): string {
  const troubledBranches = shares.filter(({ state, share }) => state !== "up" && share > 0);
  return troubledBranches.map(({ why }) => why).join("; ");
}

function describeBranch({ branch }: SteeringExplanation, problems: string): string {
  if (branch === undefined) return "";
  return `, in the branch ${branch}${problems && ` (${problems})`}`;
}

/** Rounds to two digits, because the location of a region is not known more exactly. */
const kmText = (km: number): string => `${numberText(Number(km.toPrecision(2)))} km`;

/** Returns the clause after "because": why the clients of the region go to their POPs. */
function explainDestination(
  steering: SteeringExplanation,
  destination: RegionDestination,
  site: ExplainedPop | undefined,
): string {
  // `detail` is the server's own text, and `causes` lists the POPs and pools that it names.
  const { why, detail, causes = [] } = destination;
  if (why === "all-down") return detail;
  if (why === "failover") return detail + describeFailedEndpoints(steering, destination);
  if (why === "recovering") return "a recovered POP gets its clients back gradually";
  // "wish" means that a scorer, an allocator or a strategy shares the clients. `detail` then does
  // not name the POPs that are left out.
  if (why === "wish") return `${describeSkippedPops(steering)}clients are shared by ${detail}`;
  if (why === "weight") return "clients are shared by weight";
  if (why === "load") {
    // The load is appended to the text, so it must be that of the last POP in it.
    const last = causes.at(-1);
    const full = steering.shared?.pops.find(({ pop }) => last?.state === "full" && pop === last.id);
    return detail + (full?.fullRatio ? ` (load ${percentText(full.fullRatio)})` : "");
  }
  return explainByDistance(steering, site);
}

function describeSkippedPops({ sites }: SteeringExplanation): string {
  const servingRank = sites.find(({ serves }) => serves)?.rank ?? 0;
  return sites
    .filter(({ rank, status, pop }) => rank < servingRank && pop !== null && status !== "up")
    .slice(0, 2)
    .map(
      ({ pop, status }) =>
        `${pop} is ${status === "unknown" ? "not confirmed" : (status ?? "down")}; `,
    )
    .join("");
}

function explainByDistance({ sites }: SteeringExplanation, site: ExplainedPop | undefined): string {
  const siteKm = site?.distanceKm ?? 0;
  const nearer = sites.find(({ distanceKm }) => distanceKm !== null && distanceKm < siteKm);
  if (site === undefined || nearer === undefined) return "that is the nearest POP";
  if (nearer.rank === site.rank) return `it is about as near as ${nearer.pop}`;
  if (nearer.pool === site.pool && !nearer.standby)
    return `that is the first POP of pool ${site.pool} for it`;

  const later = nearer.standby ? "a standby" : `in pool ${nearer.pool}, which comes later`;
  return `that is the nearest POP of pool ${site.pool}; ${nearer.pop} is nearer, but ${later}`;
}

/** By what decided that an endpoint is down: an operator's order, or its probes. */
const DOWN_WORDS = { order: "forced down", probes: "failed" };

/**
 * For the first POP that caused a failover: describes how many of its endpoints are down or
 * drained, and why.
 */
function describeFailedEndpoints(
  { sites, dropped }: SteeringExplanation,
  destination: RegionDestination,
): string {
  const site = sites.find(({ pop, serves }) => !serves && isCause(destination, pop));
  if (site === undefined) return "";

  // `dropped` lists the endpoints that are no candidates.
  const outOfService = dropped
    .filter(({ pop, endpoint }) => pop === site.pop && endpoint.startsWith(`${site.pool}/`))
    .filter(({ status }) => status === "down" || status === "draining");
  if (outOfService.length === 0) return "";

  // The first endpoint gives the status and the reason, and those with the same status are counted:
  // ": 2 of 3 endpoints failed (timeout)".
  const { status, reason, decidedBy } = outOfService[0]!;
  const count = outOfService.filter((endpoint) => endpoint.status === status).length;
  const atPop = destination.causes!.length > 1 ? ` at ${site.pop}` : "";
  const down = decidedBy === undefined ? "down" : DOWN_WORDS[decidedBy];
  const because = reason ? ` (${reason})` : "";
  return `: ${count} of ${site.endpoints} endpoints${atPop} ${status === "down" ? down : "drained"}${because}`;
}
