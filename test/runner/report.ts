// SPDX-License-Identifier: Apache-2.0
/** Adds the time of each file and the skipped tests to the report of Node's runner, before its summary. */
import { readFileSync } from "node:fs";
import { basename, relative } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";
import { isAllowedSkip } from "./skips.ts";
import { TESTS } from "./suites.ts";

interface FileTime {
  file: string;
  processorSecs: number;
  clockSecs: number;
}

/** Begins the diagnostic by which a test in a shared process reports its time. */
export const TIME_MARK = "seconds: ";

/** A file in a shared process gets a row of its own from this time on. */
const LISTED_SECS_MIN = 0.5;

export class Report {
  hasFailed = false;
  readonly #timesFile: string;
  readonly #refusesSkips: boolean;
  readonly #sharedTimes = new Map<string, FileTime>();
  readonly #skips: { readonly name: string; readonly reason: string }[] = [];

  constructor(timesFile: string, refusesSkips: boolean) {
    this.#timesFile = timesFile;
    this.#refusesSkips = refusesSkips;
  }

  async *annotate(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
    for await (const event of events) {
      const { type, data } = event;
      if (type === "test:fail") this.hasFailed = true;
      if (type === "test:summary" && !data.success) this.hasFailed = true;
      if (type === "test:pass" && (data.skip || data.todo)) {
        this.#skips.push({ name: data.name, reason: String(data.skip || "todo") });
      }

      if (type === "test:diagnostic") {
        if (data.level === "error") this.hasFailed = true;
        if (data.message.startsWith(TIME_MARK)) {
          if (data.nesting === 0) this.#addSharedTime(data.file ?? "", data.message);
          continue;
        }
        const beginsSummary = data.file === undefined && data.message.startsWith("tests ");
        if (beginsSummary) {
          yield toOutput(["", ...this.#listTimes(), "", ...this.#judgeSkips(), ""].join("\n"));
        }
      }
      yield event;

      // Node prints the causes only at the end, which may be half an hour later.
      if (type === "test:fail") yield toOutput(`${inspect(data.details.error.cause)}\n`);
    }
  }

  #addSharedTime(file: string, message: string): void {
    const [processorSecs, clockSecs] = JSON.parse(message.slice(TIME_MARK.length));
    const sum = this.#sharedTimes.get(file) ?? { file, processorSecs: 0, clockSecs: 0 };
    sum.processorSecs += processorSecs;
    sum.clockSecs += clockSecs;
    this.#sharedTimes.set(file, sum);
  }

  #listTimes(): string[] {
    const lines = readFileSync(this.#timesFile, "utf8").split("\n").slice(0, -1);
    const processes: FileTime[] = lines.map((line) => JSON.parse(line));
    const totalSecs = processes.reduce((sum, { processorSecs }) => sum + processorSecs, 0);
    const shared = this.#sharedTimes.values().filter((row) => row.clockSecs >= LISTED_SECS_MIN);

    const rows = [...processes, ...shared].sort((a, b) => a.processorSecs - b.processorSecs);
    return [
      "   CPU s Clock s  File",
      ...rows.map(formatTime),
      `${formatSecs(totalSecs)}          in all`,
    ];
  }

  #judgeSkips(): string[] {
    return [...Map.groupBy(this.#skips, ({ reason }) => reason)].flatMap(([reason, tests]) => {
      const line = `${tests.length} skipped: ${reason}`;
      if (!this.#refusesSkips || isAllowedSkip(reason)) return [line];

      this.hasFailed = true;
      const names = tests.map(({ name }) => `    ${name}`);
      return [`✖ ${line}. CI fails, because test/runner/skips.ts does not list this.`, ...names];
    });
  }
}

function toOutput(message: string): TestEvent {
  return { type: "test:stdout", data: { file: "", message } };
}

const formatSecs = (secs: number): string => secs.toFixed(1).padStart(8);

function formatTime({ file, processorSecs, clockSecs }: FileTime): string {
  const name = file.endsWith(".mjs")
    ? `(all files in the shared process "${basename(file, ".mjs")}")`
    : relative(TESTS, file);
  return `${formatSecs(processorSecs)}${formatSecs(clockSecs)}  ${name}`;
}
