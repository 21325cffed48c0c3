// SPDX-License-Identifier: Apache-2.0
/**
 * Instructions of the native kernel for a query, counted by callgrind: a figure without noise.
 *
 *     node bench/cdn/instructions.ts [--write]
 *
 * test/slow/kernel/instructions.test.ts fails when they rise above those in instructions.json. After a change that
 * is worth its cost, write them anew and give the reason in the commit.
 */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { serialize } from "node:v8";
import { COUNTER_BLOCK_WORDS } from "../../src/base/layout/gen/counters.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { LARGE_ANSWERS_PER_SECOND } from "../../src/base/layout/settings.ts";
import { limitsOff, settingsOff, writeSettings } from "../../src/runtime/dataplane/settings.ts";
import { LIMIT_MEMORY_WORDS } from "../../src/serving/answer/limit.ts";
import { PLAN_ROW_WORDS } from "../../src/serving/table/plans.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { cdnWorld, kindOfRank, SMALL_CDN_NAMES } from "../../test/support/steering/cdn-world.ts";
import { type QuestionSpec, queryOf } from "../load/questions.ts";
import { inFolder, ROOT, tableText } from "../support/kit.ts";
import { cdnOwner, cdnQuestions } from "./workload.ts";

const FILE = join(import.meta.dirname, "instructions.json");
const ADDON = join(ROOT, "native/build/azimuth.node");
const QUESTIONS = 10_000;
const ROOM = 1232;
const STRIDE = slot.PACKET_SLOT_SIZE + ROOM;
const BATCH = "*KernelHandle::AnswerBatch*";

/**
 * Node.js is slow under callgrind, so it gets finished memories and does nothing but answer. Callgrind
 * writes its count after each batch; that of the first, empty one is the start.
 */
const ANSWER = `
const { memories, root, slabs } = v8.deserialize(fs.readFileSync(process.argv[2]));
const kernel = new (require(process.argv[1]).Kernel)(...memories.map((one) => one.slice()), ${ROOM}, 0);
for (const slab of [[], ...slabs].map((one) => new Uint8Array(one))) kernel.answerBatch(root, slab, 0, ${STRIDE}, slab.length / ${STRIDE});`;

export interface Counts {
  /** Other compilers and processors give other counts. */
  readonly build: string;
  /** By kind of query. */
  readonly instructions: Readonly<Record<string, number>>;
}

export const keptCounts = (): Counts => JSON.parse(readFileSync(FILE, "utf8"));

/** Compilers leave their name in what they make. */
export function buildOfAddon(): string {
  const [compiler] = /(GCC: \(|clang version)[ -~]+/.exec(readFileSync(ADDON, "latin1")) ?? [];
  return `${process.arch}, ${compiler}`;
}

function slabOf(questions: readonly QuestionSpec[]): Uint8Array {
  const slab = Buffer.alloc(questions.length * STRIDE);
  for (const [i, question] of questions.entries()) {
    const [at, message] = [i * STRIDE, queryOf(question)];
    slab.set([11 + (i % 200), 0, 0, 53], at + slot.PACKET_SLOT_CLIENT);
    slab[at + slot.PACKET_SLOT_FAMILY] = 4;
    slab.writeUInt32LE(message.length, at + slot.PACKET_SLOT_SIZE_IN);
    slab.writeUInt32LE(ROOM, at + slot.PACKET_SLOT_ROOM);
    slab.set(message, at + slot.PACKET_SLOT_SIZE);
  }
  return new Uint8Array(slab);
}

export async function countInstructions(): Promise<Counts> {
  const { table, plans, settings, control } = cdnWorld().memory;
  const limits = { ...limitsOff, largeAnswersPerSecond: LARGE_ANSWERS_PER_SECOND };
  writeSettings(settings, { ...settingsOff, limits, cookieSecrets: [new Uint8Array(16).fill(1)] });
  const ranks = Array.from({ length: SMALL_CDN_NAMES }, (_, rank) => cdnOwner(rank));
  const kinds = Map.groupBy(cdnQuestions(QUESTIONS, SMALL_CDN_NAMES), ({ name, type }) => {
    const rank = ranks.findIndex((owner) => name.toLowerCase().startsWith(`${owner}.`));
    const kind = rank < 0 ? "missing name" : kindOfRank(rank);
    return kind === "nearest" && type === "HTTPS" ? "hints" : kind;
  });
  const counters = new Float64Array(COUNTER_BLOCK_WORDS);
  const cursors = new Uint32Array(plans.length / PLAN_ROW_WORDS);
  const others = [new Int32Array(LIMIT_MEMORY_WORDS), new Uint8Array(0)];
  const memories = [
    table.u8.slice(),
    plans.slice(),
    counters,
    cursors,
    settings.slice(),
    ...others,
  ];
  const slabs = [...kinds.values()].map(slabOf);
  return inFolder(async (folder) => {
    const [input, output] = [join(folder, "input"), join(folder, "counts")];
    writeFileSync(input, serialize({ memories, root: currentRoot(control), slabs }));
    const tool = ["--tool=callgrind", `--callgrind-out-file=${output}`];
    const node = [process.execPath, "--jitless", "--single-threaded", "-e", ANSWER, ADDON, input];
    await promisify(execFile)("valgrind", [...tool, `--dump-after=${BATCH}`, ...node]);
    const rows = [...kinds].map(([kind, questions], i) => {
      const total = /^totals: (\d+)/m.exec(readFileSync(`${output}.${i + 2}`, "utf8"))![1];
      return [kind, Math.round(Number(total) / questions.length)] as const;
    });
    return { build: buildOfAddon(), instructions: Object.fromEntries(rows.sort()) };
  });
}

if (import.meta.main) {
  const counts = await countInstructions();
  if (process.argv.includes("--write")) writeFileSync(FILE, `${JSON.stringify(counts, null, 2)}\n`);
  const { instructions: kept } = keptCounts();
  const rows = Object.entries(counts.instructions).map(([kind, now]) => [
    kind,
    now,
    kept[kind] ?? "",
  ]);
  console.log(
    tableText({
      title: `Instructions for a query: ${counts.build}`,
      head: ["kind", "now", "kept"],
      rows,
    }),
  );
}
