// SPDX-License-Identifier: Apache-2.0
/**
 * The troubles of all servers as one list. Those with the same id are one trouble, so the list does not
 * grow with the number of followers, and the queries that they affect are added up.
 */
import { isClockWarning } from "../../cluster/fixed-texts.ts";
import {
  addSum,
  type Note,
  rankedSums,
  type Sums,
  type Survey,
  type SurveyPart,
  sumOf,
} from "../../state/documents/survey.ts";
import { severities } from "../../state/documents/trouble-kinds.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import { NAMED_MAX } from "./list.ts";
import { type Clients, type Trouble, type TroublesDocument, troublesShape } from "./schemas.ts";

const TROUBLE = "trouble ";
/** Others may be sent by followers. */
const TROUBLES_MAX = 200;

const rankOf = ({ severity }: Trouble): number => -severities.indexOf(severity);
/** No id has a line feed. */
const regionKey = (id: string, region = ""): string => `region ${id}\n${region}`;

/** The note of a region is no message, but the ids of its POPs. Older servers send the same format. */
const encodePops = (pops: readonly string[]): string => pops.join(" ");
const decodePops = (text = ""): string[] => (text === "" ? [] : text.split(" "));

export function partOfTroubles(troubles: readonly Trouble[]): SurveyPart {
  const sums: Sums = new Map();
  const notes = new Map<string, Note>();
  for (const trouble of troubles) {
    const { id, clients } = trouble;
    notes.set(TROUBLE + id, { text: JSON.stringify(trouble), rank: rankOf(trouble) });
    addSum(sums, TROUBLE + id, clients?.queriesPerSecond ?? 0);
    for (const { region, queriesPerSecond, pops } of clients?.regions ?? []) {
      if (!queriesPerSecond) continue;
      addSum(sums, regionKey(id, region), queriesPerSecond);
      notes.set(regionKey(id, region), { text: encodePops(pops), rank: 0 });
    }
  }
  return { sums, notes };
}

/** `own` is newer than the survey, and has the operator's last change. */
export function withCluster(own: TroublesDocument, survey: Survey): TroublesDocument {
  const { server } = own;
  const here = new Map(own.troubles.map((one) => [one.id, one]));
  const all = new Map<string, Trouble>();
  for (const [id, one] of here) all.set(id, { ...one, servers: [server], serverCount: 1 });
  for (const [key, { text, servers, count }] of survey.notes) {
    const theirs = key.startsWith(TROUBLE) ? parseTrouble(text) : null;
    if (theirs === null) continue;
    const mine = here.get(theirs.id);
    const hasEnded = mine === undefined && servers.includes(server);
    if (hasEnded) continue;
    const trouble = mine !== undefined && rankOf(mine) >= rankOf(theirs) ? mine : theirs;
    const names = [...new Set([...(trouble === mine ? [server] : []), ...servers])];
    const isComplete = count <= servers.length;
    all.set(theirs.id, {
      ...trouble,
      clients: clientsOf(trouble, survey),
      servers: names.slice(0, NAMED_MAX),
      serverCount: isComplete ? names.length : count,
    });
  }
  const troubles = [...all.values()]
    .filter((one) => !isRepetition(one, survey))
    .sort((a, b) => rankOf(b) - rankOf(a));
  return { ...own, troubles: troubles.slice(0, TROUBLES_MAX), coverage: survey.coverage };
}

/** A server that is counted has its warnings as troubles of their own, except for its clock. */
function isRepetition({ kind, subject, details }: Trouble, { counted }: Survey): boolean {
  if (kind !== "server-warns" || !counted.has(subject.id)) return false;
  return !details.some(isClockWarning);
}

function parseTrouble(text: string): Trouble | null {
  try {
    return troublesShape.shape.troubles.element.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

function clientsOf({ id, clients }: Trouble, { sums, notes }: Survey): Clients | null {
  const rate = sumOf(sums, TROUBLE + id);
  if (clients === null || rate === 0) return clients;
  const regions = rankedSums(sums, regionKey(id)).map(([region, own]) => ({
    region,
    queriesPerSecond: roundRate(own),
    pops: decodePops(notes.get(regionKey(id, region))?.text),
  }));
  return { ...clients, queriesPerSecond: roundRate(rate), regions: regions.slice(0, NAMED_MAX) };
}
