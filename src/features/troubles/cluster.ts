// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the troubles of all servers into one list. Troubles with the same id become one, so the
 * list does not grow with the number of followers, and the queries that they affect are added up.
 * They travel in a survey of the cluster, as notes (JSON) and sums (rates).
 */
import {
  addSum,
  type Note,
  rankSumsByPrefix,
  type Sums,
  type Survey,
  type SurveyPart,
  sumOf,
} from "../../state/documents/survey.ts";
import { severities } from "../../state/documents/trouble-kinds.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import { NAMED_MAX } from "./list.ts";
import { type Clients, type Trouble, type TroublesDocument, troublesShape } from "./schemas.ts";

const TROUBLE_PREFIX = "trouble ";
/** Marks a warning that a server lists about itself. */
const OWN_PREFIX = "own ";
/** Limits the merged list, because followers may send any number of troubles. */
const TROUBLES_MAX = 200;

const rankOf = ({ severity }: Trouble): number => -severities.indexOf(severity);
/** No id has a line feed. */
const regionKey = (id: string, region = ""): string => `region ${id}\n${region}`;

/** The note of a region is no message, but the ids of its POPs. */
const encodePops = (pops: readonly string[]): string => pops.join(" ");
const decodePops = (text = ""): string[] => (text === "" ? [] : text.split(" "));

export function troublesToSurveyPart({ server, troubles }: TroublesDocument): SurveyPart {
  const sums: Sums = new Map();
  const notes = new Map<string, Note>();
  for (const trouble of troubles) {
    const { id, kind, subject, clients } = trouble;
    if (kind === "server-warns" && subject.id === server)
      notes.set(OWN_PREFIX + id, { text: "", rank: 0 });
    notes.set(TROUBLE_PREFIX + id, { text: JSON.stringify(trouble), rank: rankOf(trouble) });
    addSum(sums, TROUBLE_PREFIX + id, clients?.queriesPerSecond ?? 0);
    for (const { region, queriesPerSecond, pops } of clients?.regions ?? []) {
      if (!queriesPerSecond) continue;
      addSum(sums, regionKey(id, region), queriesPerSecond);
      notes.set(regionKey(id, region), { text: encodePops(pops), rank: 0 });
    }
  }
  return { sums, notes };
}

/**
 * Merges the survey into this server's list. `local` is newer than the survey, and reflects the
 * operator's last change.
 */
export function mergeClusterTroubles(local: TroublesDocument, survey: Survey): TroublesDocument {
  const { server } = local;
  const localById = new Map(local.troubles.map((trouble) => [trouble.id, trouble]));
  const merged = new Map<string, Trouble>();
  for (const [id, trouble] of localById)
    merged.set(id, { ...trouble, servers: [server], serverCount: 1 });

  for (const [key, { text, servers, count }] of survey.notes) {
    const surveyed = key.startsWith(TROUBLE_PREFIX) ? parseTrouble(text) : null;
    if (surveyed === null) continue;

    const localTrouble = localById.get(surveyed.id);
    const hasEnded = localTrouble === undefined && servers.includes(server);
    if (hasEnded) continue;

    const trouble =
      localTrouble !== undefined && rankOf(localTrouble) >= rankOf(surveyed)
        ? localTrouble
        : surveyed;
    const names = [...new Set([...(trouble === localTrouble ? [server] : []), ...servers])];
    const isComplete = count <= servers.length;
    merged.set(surveyed.id, {
      ...trouble,
      clients: sumClusterClients(trouble, survey),
      servers: names.slice(0, NAMED_MAX),
      serverCount: isComplete ? names.length : count,
    });
  }

  const troubles = [...merged.values()]
    .filter((trouble) => !isRepetition(trouble, survey))
    .sort((a, b) => rankOf(b) - rankOf(a));
  return { ...local, troubles: troubles.slice(0, TROUBLES_MAX), coverage: survey.coverage };
}

/**
 * Whether a trouble only repeats the warnings of a server in the survey, which reports them as
 * troubles of their own. It is no repetition if that server lists it too, as it does for its clock.
 */
function isRepetition({ id, kind, subject }: Trouble, { counted, notes }: Survey): boolean {
  return kind === "server-warns" && counted.has(subject.id) && !notes.has(OWN_PREFIX + id);
}

function parseTrouble(text: string): Trouble | null {
  try {
    return troublesShape.shape.troubles.element.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

function sumClusterClients({ id, clients }: Trouble, { sums, notes }: Survey): Clients | null {
  const rate = sumOf(sums, TROUBLE_PREFIX + id);
  if (clients === null || rate === 0) return clients;
  const busiest = rankSumsByPrefix(sums, regionKey(id)).map(([region, regionRate]) => ({
    region,
    queriesPerSecond: roundRate(regionRate),
    pops: decodePops(notes.get(regionKey(id, region))?.text),
  }));
  const others = clients.regions.filter(
    ({ region }) => !busiest.some((row) => row.region === region),
  );
  const regions = [...busiest, ...others].slice(0, NAMED_MAX);
  return { ...clients, queriesPerSecond: roundRate(rate), regions };
}
