// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a table to the present layout, in place. Layouts are identified by their fingerprints:
 *
 * | layout | release | what is different |
 * |---|---|---|
 * | 0xf6072020 | 0.1.0 | plans name up to eight endpoints, each with rank and weight, and no groups |
 * | 0x7dbfd90b | after 0.1.0 | endpoints have no records |
 * | 0x9e216045 | after 0.1.0 | zones have no counters: the upper half of `shardBits`, always 0, is `tally` now |
 * | 0x5d70730c | after 0.1.0 | no policy has `client: site`, and no leaf is of a list of resolvers |
 * | 0xbc037558 | after 0.2.0 | no zone is signed by Azimuth |
 * | 0x1190e833 | after 0.2.0 | no row has shares or the picker `name`, and no group a seed of its own |
 *
 * Everything else in the segments is unchanged, so only the first layout needs real work. A "row"
 * of plan memory is the decision of one policy for one region. In the first layout it lists
 * endpoints. Today it refers to "groups" of endpoints (groups.ts). An old row is converted to the
 * result that its release would have answered: for each address family, the endpoints of the best
 * rank that have weight. Their groups are written behind the rows.
 *
 * Invariants
 *   H1  No input makes it throw or loop. Inconsistent data gives null, and the table is refused
 *       like any other of an unknown layout. The result is verified like any other table, too.
 */
import { PLAN_STATE_ALL_DOWN, TABLE_FINGERPRINT } from "../base/layout/gen/enums.ts";
import * as layout from "../base/layout/gen/table.ts";
import {
  ENDPOINTS_MAX,
  PLAN_FAMILIES,
  PLAN_PART_ALL,
  RAMP_STEPS,
  WEIGHT_MAX,
} from "../base/layout/limits.ts";
import { formGroup, groupWords, setGroup, shapeGroup } from "../serving/table/groups.ts";
import type { ImageHeader } from "../serving/table/image.ts";
import { PLAN_ROW_WORDS, type PlanEntry, type Plans, setPlan } from "../serving/table/plans.ts";
import type { TableViews } from "../serving/table/reader.ts";
import { type GroupMember } from "../steering/rules/row-values.ts";

/**
 * A plan row of release 0.1.0 has the present size. It lists up to 8 endpoints ("candidates"), from
 * word 4 on.
 */
const CANDIDATES_MAX = 8;
const FIRST_CANDIDATE = 4;

/** The layouts that can be converted. */
export const EARLIER_LAYOUTS: readonly number[] = [
  0xf6072020, 0x7dbfd90b, 0x9e216045, 0x5d70730c, 0xbc037558, 0x1190e833,
];
/** The layout of release 0.1.0, the only one whose plan rows need converting. */
const LAYOUT_OF_CANDIDATES = 0xf6072020;

interface Migration {
  readonly plans: Pick<Plans, "words">;
  /**
   * By endpoint index: the families that it has (IPv4, IPv6, other types; one bit each), and its
   * hash seed.
   */
  readonly endpoints: readonly { readonly own: number; readonly seed: number }[];
  /** The row of plan memory at which each new group begins, by the JSON of its members. */
  readonly groups: Map<string, number>;
  /** The first free row, behind the last group. */
  end: number;
}

/**
 * Converts the table in `views` and the plan memory in `words`. Returns the new header; null if
 * they cannot be converted.
 */
export function convertLayout(
  header: ImageHeader,
  views: TableViews,
  words: Int32Array,
): ImageHeader | null {
  const word = (offset: number): number => views.u32[offset >> 2] ?? 0;
  const head = header.root + layout.SEGMENT_SIZE;
  // The later layouts differ only in fields that were added, so the new fingerprint is all that
  // they need.
  if (header.layout !== LAYOUT_OF_CANDIDATES) {
    views.u32[(head + layout.DIRECTORY_FINGERPRINT) >> 2] = TABLE_FINGERPRINT;
    return header;
  }

  const steering = word(head + layout.DIRECTORY_STEERING);
  const migration: Migration = {
    plans: { words },
    endpoints: steering === 0 ? [] : readEndpoints(views, steering),
    groups: new Map(),
    end: header.planRows,
  };

  const policies = steering + word(steering + layout.SEGMENT_SIZE + layout.STEERING_POLICIES);
  const firstRowList = header.root + word(head + layout.DIRECTORY_PLAN_ROWS);
  const policyCount = steering === 0 ? 0 : word(head + layout.DIRECTORY_POLICY_COUNT);
  // The policies together cannot have more rows than were saved. This bounds the work on a damaged
  // file (H1).
  let rowsLeft = header.planRows;
  for (let policy = 0; policy < policyCount; policy += 1) {
    const first = word(firstRowList + policy * 4);
    const count = word(policies + policy * layout.POLICY_SIZE + layout.POLICY_REGION_COUNT);
    if (first + count > header.planRows || count > rowsLeft) return null;
    rowsLeft -= count;
    for (let row = first; row < first + count; row += 1) {
      if (!migrateRow(migration, row)) return null;
    }
  }

  views.u32[(head + layout.DIRECTORY_FINGERPRINT) >> 2] = TABLE_FINGERPRINT;
  return { ...header, planRows: migration.end };
}

function readEndpoints(views: TableViews, steering: number): Migration["endpoints"] {
  const head = steering + layout.SEGMENT_SIZE;
  const first = steering + (views.u32[(head + layout.STEERING_ENDPOINTS) >> 2] ?? 0);
  const count = views.u32[(head + layout.STEERING_ENDPOINT_COUNT) >> 2] ?? 0;
  return Array.from({ length: Math.min(count, ENDPOINTS_MAX) }, (_, i) => {
    const endpoint = first + i * layout.ENDPOINT_SIZE;
    return {
      own: views.u16[(endpoint + layout.ENDPOINT_FLAGS) >> 1] ?? 0,
      seed: views.i32[(endpoint + layout.ENDPOINT_HASH_SEED) >> 2] ?? 0,
    };
  });
}

interface Candidate extends GroupMember {
  /** The lowest rank is preferred. */
  readonly rank: number;
}

/** Returns false if the row refers to a missing endpoint, or there is no room for its groups. */
function migrateRow(migration: Migration, row: number): boolean {
  const { words } = migration.plans;
  const base = row * PLAN_ROW_WORDS;
  // An old row begins with the TTL, the settings and the state. The settings are four octets, from
  // the lowest: the picker (how endpoints are chosen), the number of answers, the rule for when all
  // are down, and the number of candidates. Each candidate has two words: its endpoint, and its
  // weight with its rank in the upper half.
  const [ttl = 0, settings = 0, state = 0] = words.subarray(base, base + FIRST_CANDIDATE);
  const count = settings >>> 24;
  if (count > CANDIDATES_MAX) return false;

  const candidates: Candidate[] = [];
  for (let i = 0; i < count; i += 1) {
    const [endpoint = 0, weightAndRank = 0] = words.subarray(base + FIRST_CANDIDATE + i * 2);
    const stored = migration.endpoints[endpoint];
    if (stored === undefined) return false;
    candidates.push({
      endpoint,
      ...stored,
      weight: weightAndRank & WEIGHT_MAX,
      rank: weightAndRank >>> 16,
    });
  }

  // If no candidate has weight, all count as equal.
  const allDown = candidates.every(({ weight }) => weight === 0);
  const usable = allDown
    ? candidates.map((candidate) => ({ ...candidate, weight: 1 }))
    : candidates;
  const entries: PlanEntry[] = [];
  for (let family = 0; family < PLAN_FAMILIES; family += 1) {
    const serving = keepBestRank(
      usable.filter(({ own, weight }) => weight > 0 && (own >> family) & 1),
    );
    if (serving.length === 0) continue;
    const group = ensureGroup(migration, serving);
    if (group === null) return false;
    // The group serves this one family, with all of its weight.
    entries.push({ group, families: 1 << family, part: PLAN_PART_ALL });
  }

  // The same three octets of the settings. With `tally` 0, the answers are not counted.
  const rule = {
    picker: settings & 0xff,
    answers: (settings >>> 8) & 0xff,
    allDown: (settings >>> 16) & 0xff,
    tally: 0,
  };
  // Release 0.1.0 stored the TTL in network order.
  const ttlSecs = new DataView(Int32Array.of(ttl).buffer).getUint32(0);
  const newState = allDown && count > 0 ? PLAN_STATE_ALL_DOWN : state;
  setPlan(migration.plans, row, rule, { ttlSecs, state: newState, entries });
  return true;
}

function keepBestRank(candidates: readonly Candidate[]): readonly Candidate[] {
  const best = Math.min(...candidates.map(({ rank }) => rank));
  return candidates.filter(({ rank }) => rank === best);
}

/**
 * Returns the first row of the group with these members, and writes the group if it is new. Null if
 * there is no room.
 */
function ensureGroup(migration: Migration, members: readonly GroupMember[]): number | null {
  const { words } = migration.plans;
  const key = JSON.stringify(members.map(({ endpoint, weight }) => [endpoint, weight]));
  const existing = migration.groups.get(key);
  if (existing !== undefined) return existing;

  const form = formGroup(members);
  const row = migration.end;
  const end = row + Math.ceil(groupWords(form) / PLAN_ROW_WORDS);
  if (end * PLAN_ROW_WORDS > words.length) return null;

  shapeGroup(words, row * PLAN_ROW_WORDS, form);
  // Each member is at full strength, and answers with all families that it has.
  const shares = members.map(({ own }) => ({ ramp: RAMP_STEPS, answers: own }));
  setGroup(words, row * PLAN_ROW_WORDS, form, shares);
  migration.groups.set(key, row);
  migration.end = end;
  return row;
}
