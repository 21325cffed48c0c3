// SPDX-License-Identifier: Apache-2.0
/** The one sentence that answers the question. */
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

/** The addresses of an ALIAS have no map or no POP. */
export const isSteered = ({ map, candidates }: SteeringExplanation): boolean =>
  map !== "" && !candidates.some(({ pop }) => pop === "");

export function verdictOf(story: ExplainDocument): Verdict {
  const { question, zone, replyBase64, replyText } = story;
  const steering = story.steering ?? story.hints[0]?.steering;
  if (zone === null) return { tone: "warn", text: `This server has no zone for ${question.name}` };
  if (story.prohibited) {
    return { tone: "warn", text: `The zone ${zone} is private, and refuses this client.` };
  }
  if (replyBase64 === "") {
    return { tone: "", text: replyText.replace(/^;; /, "").trim() || "No answer is sent." };
  }
  if (steering !== undefined && isSteered(steering)) return steeredVerdict(steering, question.type);
  const name = bareName(question.name);
  // RFC 1035 §4.1.1: the response code, and the number of answers.
  const [, , , flags = 0, , , high, low] = Uint8Array.from(atob(replyBase64), (c) =>
    c.charCodeAt(0),
  );
  const code = flags & 0xf;
  if (code === 3) return { tone: "warn", text: `${name} does not exist in the zone ${zone}` };
  if (code !== 0) {
    return { tone: "bad", text: `All clients get ${RCODES[code] ?? "an error"} for ${name}.` };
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
  const what = high === 0 && low === 0 ? `no ${question.type} record` : "the same answer";
  return {
    tone: "",
    text: `No policy steers this query: all clients get ${what} from the zone ${zone}`,
  };
}

function whoOf(region: string): string {
  if (region === "default") return "A client that the map does not know";
  if (region === "site") return "A resolver near this server";
  return region.startsWith("net/") ? `The ${regionText(region)}` : regionText(region);
}

function steeredVerdict(steering: SteeringExplanation, type: string): Verdict {
  const { candidates, sites, destination, branch, shares = [] } = steering;
  const who = whoOf(steering.region);
  const pops = [...new Set(candidates.filter(({ picked }) => picked).map(({ pop }) => pop))];
  const isAllDown = destination?.why === "all-down";
  if (pops.length === 0) {
    const why = isAllDown
      ? destination.detail
      : `none that is in service has a record of type ${type}`;
    return { tone: isAllDown ? "bad" : "warn", text: `${who} gets no endpoint, because ${why}.` };
  }
  const site = sites.find(({ pop, serves }) => serves && pop === pops[0]);
  const km = pops.length === 1 ? (site?.distanceKm ?? null) : null;
  const where = pops.join(" and ") + (km === null ? "" : `, ${kmText(km)} away`);
  const troubled = shares.filter(({ state, share }) => state !== "up" && share > 0);
  const whys = troubled.map(({ why }) => why).join("; ");
  const within = branch === undefined ? "" : `, in the branch ${branch}${whys && ` (${whys})`}`;
  const reason = destination ? reasonOf(steering, destination, site) : "";
  // A POP that is full, or is being drained, keeps some clients: they do not go there because of that.
  if (destination && pops.some((pop) => isCause(destination, pop))) {
    const text = `${who} is split, because ${reason}: ${targetText(destination)}. This client goes to ${where}${within}.`;
    if (destination.pops.length > 1) return { tone: movedTone(destination), text };
  }
  const because = reason && `, because ${reason}`;
  const isSplit = (destination?.pops.length ?? 0) > 1;
  const split = isSplit ? ` The region is split: ${targetText(destination!)}.` : "";
  const tone = (destination && movedTone(destination)) || (whys === "" ? "good" : "warn");
  return { tone, text: `${who} goes to ${where}${within}${because}.${split}` };
}

/** The place of a region is not known more exactly. */
const kmText = (km: number): string => `${numberText(Number(km.toPrecision(2)))} km`;

function reasonOf(
  steering: SteeringExplanation,
  destination: RegionDestination,
  site: ExplainedPop | undefined,
): string {
  const { why, detail, causes = [] } = destination;
  if (why === "all-down") return detail;
  if (why === "failover") return detail + evidenceOf(steering, destination);
  if (why === "recovering") return "a recovered POP gets its clients back gradually";
  // The reason for a sharing by scores does not name the POPs that are out of it.
  const first = steering.sites.find(({ serves }) => serves)?.rank ?? 0;
  const out = steering.sites
    .filter(({ rank, status, pop }) => rank < first && pop !== null && status !== "up")
    .slice(0, 2)
    .map(
      ({ pop, status }) =>
        `${pop} is ${status === "unknown" ? "not confirmed" : (status ?? "down")}; `,
    )
    .join("");
  if (why === "wish") return `${out}clients are shared by ${detail}`;
  if (why === "weight") return "clients are shared by weight";
  if (why === "load") {
    // The load is appended to the text, so it must be that of the last POP in it.
    const last = causes.at(-1);
    const full = steering.shared?.pops.find(({ pop }) => last?.state === "full" && pop === last.id);
    return detail + (full?.fullRatio ? ` (load ${percentText(full.fullRatio)})` : "");
  }
  const own = site?.distanceKm ?? 0;
  const nearer = steering.sites.find(({ distanceKm }) => distanceKm !== null && distanceKm < own);
  if (site === undefined || nearer === undefined) return "that is the nearest POP";
  if (nearer.rank === site.rank) return `it is about as near as ${nearer.pop}`;
  if (nearer.pool === site.pool && !nearer.standby)
    return `that is the first POP of pool ${site.pool} for it`;
  const later = nearer.standby ? "a standby" : `in pool ${nearer.pool}, which comes later`;
  return `that is the nearest POP of pool ${site.pool}; ${nearer.pop} is nearer, but ${later}`;
}

const DOWN_WORDS = { order: "forced down", probes: "failed" };

/** What is the matter with the endpoints of the first POP that a reason names. */
function evidenceOf(
  { sites, dropped }: SteeringExplanation,
  destination: RegionDestination,
): string {
  const site = sites.find(({ pop, serves }) => !serves && isCause(destination, pop));
  if (site === undefined) return "";

  const out = dropped
    .filter(({ pop, endpoint }) => pop === site.pop && endpoint.startsWith(`${site.pool}/`))
    .filter(({ status }) => status === "down" || status === "draining");
  if (out.length === 0) return "";

  const { status, reason, decidedBy } = out[0]!;
  const count = out.filter((endpoint) => endpoint.status === status).length;
  const at = destination.causes!.length > 1 ? ` at ${site.pop}` : "";
  const down = decidedBy === undefined ? "down" : DOWN_WORDS[decidedBy];
  const because = reason ? ` (${reason})` : "";
  return `: ${count} of ${site.endpoints} endpoints${at} ${status === "down" ? down : "drained"}${because}`;
}
