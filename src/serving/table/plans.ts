// SPDX-License-Identifier: Apache-2.0
/**
 * Allocates, writes and reads plans. A plan is the steering decision of one policy for one region: the
 * TTL, and the groups of endpoints (groups.ts) that serve the region. Plans are updated in place while
 * the answering threads read them.
 *
 * Each plan is one "row" of plan memory. A policy owns a run of rows, one per region of its map, or
 * shares rows with other policies (shared-rows.ts). The groups of one configuration are in a run of
 * their own. There is no sequence lock: it would make readers retry, and O1 makes it unnecessary.
 *
 * For example, a region gets IPv4 and IPv6 from the group at fra, and IPv6 fails over to ams. That
 * replaces the IPv6 entry in one store, so a reader sees either fra or ams, and never no group.
 *
 * Invariants
 *   O1  Every word is valid by itself, so a mix of old and new words is a valid plan. Each family (IPv4,
 *       IPv6, other types) has a fixed entry for its first group, so an update never leaves it without one.
 *   O2  A row is reused only after every reader has left the directory that referred to it.
 *   O3  A word is stored only if it changes, so a tick without changes dirties no cache line.
 *
 * The memory is an Int32Array of PLAN_ROW_WORDS words per row: TTL, settings, state, tally (a
 * statistics counter), and then the "entries", each of which names a group. An entry of 0 means "no
 * group". A group may still be at row 0, because the `part` in its entry is never 0.
 */

import { assert } from "../../base/common/assert.ts";
import type { Epoch } from "../../base/common/units.ts";
import { ALL_DOWN_SERVFAIL } from "../../base/layout/gen/enums.ts";
import * as at from "../../base/layout/gen/plan.ts";
import {
  PLAN_ENTRIES_MAX,
  PLAN_FAMILIES,
  PLAN_PART_ALL,
  PLAN_ROW_BITS,
  PLAN_ROWS_MAX,
  PLAN_WITHHELD_SHIFT,
} from "../../base/layout/limits.ts";
import {
  BRANCH_FAMILIES_SHIFT,
  BRANCH_POLICY_SHIFT,
  BRANCH_WEIGHT_MAX,
  pickers,
} from "../../base/layout/plan.ts";
import type { PlanRule, PlanStage } from "../../steering/rules/row-values.ts";
import { groupSize, storeWord } from "./groups.ts";
import { createSpace, freeRun, reclaimRuns, retireRun, type Space, takeRun } from "./space.ts";

/** Octets of a row: a Plan and all of its entries. */
export const PLAN_ROW_SIZE = at.PLAN_SIZE + PLAN_ENTRIES_MAX * at.PLAN_ENTRY_SIZE;
export const PLAN_ROW_WORDS = PLAN_ROW_SIZE >> 2;

const TTL = at.PLAN_TTL >> 2;
const SETTINGS = at.PLAN_SETTINGS >> 2;
const STATE = at.PLAN_STATE >> 2;
const TALLY = at.PLAN_TALLY >> 2;
const ENTRIES = at.PLAN_SIZE >> 2;
/**
 * The first word after the fixed entries of the families. Further groups, which serve a family
 * together with its first group, are listed from here.
 */
const FURTHER_ENTRIES = ENTRIES + PLAN_FAMILIES;
/** An entry is group | families << PLAN_ROW_BITS | part << 25. */
const PART_SHIFT = 25;
/**
 * The STATE word is state | share << 8 | policy << 16. The last two are the "stage": during a
 * rollout, that policy answers `share` 256ths of the clients.
 */
const STAGE_SHARE_SHIFT = 8;
const STAGE_POLICY_SHIFT = 16;
/** A row stores a policy's number in 16 bits, for a stage or a branch. */
export const STAGE_POLICIES_MAX = 0x10000;

export interface Plans {
  readonly words: Int32Array;
  readonly space: Space;
}

/** Consecutive rows, such as those of one policy or one group. */
export interface RowRun {
  readonly row: number;
  readonly count: number;
}

/** A group that serves a region. */
export interface PlanEntry {
  /** Its first row. */
  readonly group: number;
  /** The families (endpointFlags) that the group serves in this region. */
  readonly families: number;
  /** The part of its weight that counts, 1..PLAN_PART_ALL. */
  readonly part: number;
}

/**
 * A policy with shares splits its clients among other policies. This is one of those, a "branch".
 */
export interface PlanBranch {
  /** Its number in the table. */
  readonly policy: number;
  /** The families (endpointFlags) that the policy serves in this region; 0 while it serves none. */
  readonly families: number;
  /** 1..BRANCH_WEIGHT_MAX. */
  readonly weight: number;
}

/** The current values of one row. */
export interface PlanContent {
  readonly ttlSecs: number;
  /** One of planStates. */
  readonly state: number;
  /** In order of preference. */
  readonly entries: readonly PlanEntry[];
  /**
   * Groups that a few clients get so that their latency can be measured. Here `part` is no weight,
   * but the number of the hash bucket of those clients.
   */
  readonly trials?: readonly PlanEntry[];
  /** The families (endpointFlags) that this region may be denied while other regions get them. */
  readonly withheld?: number;
  /** Replaces `entries` in a row with shares. Each branch keeps its position, so that changing it is one store. */
  readonly branches?: readonly PlanBranch[];
}

/** Manages `words` as plan memory. All rows are free except the runs in `live`. */
export function createPlans(words: Int32Array, live: readonly RowRun[] = []): Plans {
  const rows = Math.floor(words.length / PLAN_ROW_WORDS);
  assert(rows <= PLAN_ROWS_MAX, "plan memory has at most PLAN_ROWS_MAX rows");
  const runs = live.map((run) => ({ at: run.row, units: run.count })).sort((a, b) => a.at - b.at);
  return { words, space: createSpace(0, rows, runs) };
}

/**
 * Allocates and clears `count` consecutive rows. Returns the first one, or null if plan memory is full. The first
 * `filled` rows are not cleared, because the caller overwrites them.
 */
export function allocateRows(plans: Plans, count: number, filled = 0): number | null {
  const row = takeRun(plans.space, count);
  if (row < 0) return null;

  // Writing a zero to an untouched page would make the system allocate memory for it.
  const { words } = plans;
  for (let i = (row + filled) * PLAN_ROW_WORDS; i < (row + count) * PLAN_ROW_WORDS; i += 1)
    if (words[i] !== 0) words[i] = 0;
  return row;
}

/** Frees rows immediately. Only for rows that were never published, as after a refused change. */
export function releaseRows(plans: Plans, row: number, count: number): void {
  freeRun(plans.space, row, count);
}

/** Marks rows as unused from `epoch` on. `reclaimRows` frees them when no reader can still see them (O2). */
export function retireRows(plans: Plans, row: number, count: number, epoch: Epoch): void {
  retireRun(plans.space, row, count, epoch);
}

/**
 * Frees the rows that were retired at or before `observed`, the epoch that the slowest reader has
 * reached (`minObserved` of publish.ts).
 */
export function reclaimRows(plans: Plans, observed: Epoch): number {
  return reclaimRuns(plans.space, observed);
}

/** Updates a row word by word. Returns the number of words that changed. */
export function setPlan(
  plans: Pick<Plans, "words">,
  row: number,
  rule: PlanRule,
  content: PlanContent,
): number {
  return storePlan(plans.words, row, encodePlan(rule, content), rule.tally);
}

/**
 * The words of a row, without its tally (the number of its statistics counter) and the unused
 * entries at its end. Many rows can use one encoding.
 */
export type EncodedPlan = readonly number[];

/**
 * Encodes a row. `rule` has what the policy configures, and `content` what the planner has decided.
 */
export function encodePlan(rule: Omit<PlanRule, "tally">, content: PlanContent): EncodedPlan {
  const { branches } = content;
  const { own, shared } =
    branches === undefined ? encodeEntries(content.entries) : encodeBranches(branches);
  // The number of entries in use. It stays 0 while only the fixed entries are, because those are
  // always read.
  const count = branches?.length ?? (shared.length === 0 ? 0 : PLAN_FAMILIES + shared.length);

  // With `isPending`, the policy's endpoints are still being looked up. If it has none yet, the
  // answer is SERVFAIL, since resolvers would cache an empty answer too long.
  const isUnknown = rule.isPending && content.entries.length === 0;
  const allDown = isUnknown ? ALL_DOWN_SERVFAIL : rule.allDown;

  const words: number[] = [];
  while (words.length < ENTRIES) words.push(0);
  words[TTL] = wireWord(content.ttlSecs);
  words[STATE] = content.state | stageBits(rule.stage);
  // `picker` is the way of choosing endpoints, `answers` how many are chosen, and `allDown` the
  // answer if none is healthy.
  words[SETTINGS] = rule.picker | (rule.answers << 8) | (allDown << 16) | (count << 24);
  words[SETTINGS] |= (content.withheld ?? 0) << PLAN_WITHHELD_SHIFT;

  for (const word of own) words.push(word);
  for (const word of shared) words.push(word);
  // Trials follow the entries in use, and `count` leaves them out. Those that do not fit into the
  // row are dropped.
  for (const { group, families, part } of content.trials ?? []) {
    if (words.length < PLAN_ROW_WORDS)
      words.push(group | (families << PLAN_ROW_BITS) | (part << PART_SHIFT));
  }
  return words;
}

/**
 * Stores an encoded plan, and returns the number of words that changed. The order matters (O1): a new entry
 * is stored before the count in the settings includes it, and an old one is cleared after the count drops it.
 */
export function storePlan(
  words: Int32Array,
  row: number,
  plan: EncodedPlan,
  tally: number,
): number {
  const base = row * PLAN_ROW_WORDS;
  // A new row is already empty. Skipping its unused words matters when there are a million rows.
  const clearEnd = words[base + SETTINGS] === 0 ? 0 : PLAN_ROW_WORDS;

  let changed = storeWord(words, base + TTL, plan[TTL]!);
  changed += storeWord(words, base + STATE, plan[STATE]!);
  changed += storeWord(words, base + TALLY, tally);

  // In this order: the further entries, the settings with their count, the fixed entries, and zeros
  // for the rest.
  for (let i = FURTHER_ENTRIES; i < plan.length; i += 1)
    changed += storeWord(words, base + i, plan[i]!);
  changed += storeWord(words, base + SETTINGS, plan[SETTINGS]!);
  for (let i = ENTRIES; i < FURTHER_ENTRIES; i += 1)
    changed += storeWord(words, base + i, plan[i]!);
  for (let i = plan.length; i < clearEnd; i += 1) changed += storeWord(words, base + i, 0);
  return changed;
}

function stageBits(stage: PlanStage | undefined): number {
  if (stage === undefined) return 0;
  const { policy, share } = stage;
  assert(policy < STAGE_POLICIES_MAX && share >= 1 && share <= 255, "stage of a plan");
  return (policy << STAGE_POLICY_SHIFT) | (share << STAGE_SHARE_SHIFT);
}

/**
 * Puts the first group of each family into that family's fixed entry (`own`), and the rest into `shared`.
 * For example, [fra: IPv4, ams: IPv4 and IPv6] gives own = [fra, ams, none] and shared = [ams: IPv4].
 */
function encodeEntries(entries: readonly PlanEntry[]): { own: number[]; shared: number[] } {
  const own = [0, 0, 0];
  const shared: number[] = [];
  for (const { group, families, part } of entries) {
    assert(
      group >= 0 && group < PLAN_ROWS_MAX && part >= 1 && part <= PLAN_PART_ALL,
      "entry of a plan",
    );

    const word = group | (part << PART_SHIFT);
    let unplaced = families;
    for (let family = 0; family < PLAN_FAMILIES; family += 1) {
      if (((families >> family) & 1) === 0 || own[family] !== 0) continue;
      own[family] = word | (1 << (PLAN_ROW_BITS + family));
      unplaced &= ~(1 << family);
    }
    if (unplaced !== 0) shared.push(word | (unplaced << PLAN_ROW_BITS));
  }

  assert(shared.length <= PLAN_ENTRIES_MAX - PLAN_FAMILIES, "a plan has room for its entries");
  return { own, shared };
}

/** Encodes the branches in their given order, split into `own` and `shared` like the result of `encodeEntries`. */
function encodeBranches(branches: readonly PlanBranch[]): { own: number[]; shared: number[] } {
  assert(branches.length <= PLAN_ENTRIES_MAX, "a plan has room for its branches");
  const words = branches.map(({ policy, families, weight }) => {
    assert(policy < STAGE_POLICIES_MAX && weight >= 1 && weight <= BRANCH_WEIGHT_MAX, "branch");
    return weight | (families << BRANCH_FAMILIES_SHIFT) | (policy << BRANCH_POLICY_SHIFT);
  });

  const own = Array.from({ length: PLAN_FAMILIES }, (_, i) => words[i] ?? 0);
  return { own, shared: words.slice(PLAN_FAMILIES) };
}

/** Whether the entries of the row that begins at word `base` are branches. */
export function hasBranches(words: Int32Array, base: number): boolean {
  // The pickers from SHARES on are those of rows with shares.
  return (words[base + SETTINGS]! & 0xff) >= pickers.SHARES;
}

/** One row, decoded: for explanations and tests. */
export interface PlanRow extends PlanRule, PlanContent {}

/** The TTL of a plan's answers, seconds. */
export function readPlanTtl(words: Int32Array, row: number): number {
  return wireWord(Atomics.load(words, row * PLAN_ROW_WORDS + TTL)) >>> 0;
}

/** Decodes a row, without its trials and branches. The bit fields are those of `encodePlan`. */
export function readPlan(words: Int32Array, row: number): PlanRow {
  const base = row * PLAN_ROW_WORDS;
  const load = (word: number): number => Atomics.load(words, base + word);
  const settings = load(SETTINGS);

  // A group that serves several families is stored in several entries. Join them again. The fixed
  // entries are always read, and further ones up to the count in the top octet of the settings.
  const merged = new Map<number, PlanEntry>();
  for (
    let i = 0;
    i < Math.max(PLAN_FAMILIES, Math.min(settings >>> 24, PLAN_ENTRIES_MAX));
    i += 1
  ) {
    const word = load(ENTRIES + i);
    if (word === 0 || hasBranches(words, base)) continue;
    const group = word & (2 ** PLAN_ROW_BITS - 1);
    const families = ((word >>> PLAN_ROW_BITS) & 7) | (merged.get(group)?.families ?? 0);
    merged.set(group, { group, families, part: word >>> PART_SHIFT });
  }

  const state = load(STATE);
  const share = (state >>> STAGE_SHARE_SHIFT) & 0xff;
  return {
    picker: settings & 0xff,
    answers: (settings >>> 8) & 0xff,
    allDown: (settings >>> 16) & 0xf,
    ttlSecs: readPlanTtl(words, row),
    state: state & 0xff,
    tally: load(TALLY),
    ...(share === 0 ? {} : { stage: { policy: state >>> STAGE_POLICY_SHIFT, share } }),
    entries: [...merged.values()],
  };
}

/** Finds the groups that these plan rows refer to, and returns the rows that each group occupies. */
export function groupRuns(words: Int32Array, rows: readonly RowRun[]): RowRun[] {
  const groups = new Set<number>();
  for (const { row, count } of rows) {
    for (let base = row * PLAN_ROW_WORDS, n = 0; n < count; base += PLAN_ROW_WORDS, n += 1) {
      if (hasBranches(words, base)) continue;
      for (let i = 0; i < PLAN_ENTRIES_MAX; i += 1) {
        const entry = words[base + ENTRIES + i]!;
        // The low bits of an entry are the first row of its group.
        if (entry !== 0) groups.add(entry & (2 ** PLAN_ROW_BITS - 1));
      }
    }
  }

  return [...groups].map((row) => {
    const size = groupSize(words[row * PLAN_ROW_WORDS]!);
    return { row, count: Math.ceil(size / PLAN_ROW_WORDS) };
  });
}

/** Swaps the bytes of a word, to convert between little-endian memory and network order in either direction. */
function wireWord(value: number): number {
  return (
    (value << 24) | ((value & 0xff00) << 8) | ((value >>> 8) & 0xff00) | ((value >>> 24) & 0xff)
  );
}
