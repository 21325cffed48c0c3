// SPDX-License-Identifier: Apache-2.0
/**
 * Fuzzes a parser with a bound on time: spoiled samples find crashes and endless loops, and long runs
 * of one piece find work that grows with the square of the input.
 */
import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import fc from "fast-check";
import { isLong } from "./long.ts";
import "./seeded.ts";

export interface FuzzCase {
  /** Valid inputs. Text is Latin-1, so that it can hold any octets. */
  readonly samples: readonly (string | Uint8Array)[];
  /** What has a meaning in the format. */
  readonly pieces: readonly (string | Uint8Array)[];
  /** Must not throw. It may assert more. */
  readonly read: (octets: Buffer) => unknown;
  /** Octets of a long run, for a parser whose callers limit its input. */
  readonly size?: number;
}

const RUN_SIZE = (isLong ? 512 : 128) * 1024;
/** Processor time for one input, which other programs do not use up. Most need a thousandth. */
const PROCESSOR_MS_MAX = 10_000;
/** For all inputs of a test. Only an endless loop gets here. */
const DEADLINE_MS = isLong || process.env["RUNS"] !== undefined ? 86_400_000 : 600_000;

/** Runs `work`, and throws if it does not end. A timer could not interrupt it. */
export function bounded<T>(work: () => T, timeout = DEADLINE_MS): T {
  return runInNewContext("work()", { work }, { timeout });
}

/** `fc.assert` with that deadline. */
export function assertBounded<T>(property: fc.IProperty<T>, parameters?: fc.Parameters<T>): void {
  bounded(() => fc.assert(property, parameters));
}

const octetsOf = (input: string | Uint8Array): Buffer =>
  typeof input === "string" ? Buffer.from(input, "latin1") : Buffer.from(input);

/** A sample with some parts cut out or replaced. */
export function spoiled({ samples, pieces }: Omit<FuzzCase, "read">): fc.Arbitrary<Buffer> {
  const put = fc.oneof(fc.constantFrom(...pieces), fc.uint8Array({ maxLength: 4 })).map(octetsOf);
  const cut = fc.oneof(fc.constant(null), fc.nat(40));
  const edits = fc.array(fc.record({ at: fc.nat(100_003), cut, put }), { maxLength: 5 });
  return fc.tuple(fc.constantFrom(...samples), edits).map(([sample, list]) =>
    list.reduce<Buffer>((octets, edit) => {
      const at = edit.at % (octets.length + 1);
      // Without `cut` it is overwritten, so that sizes and offsets stay right.
      const rest = octets.subarray(at + (edit.cut ?? edit.put.length));
      return Buffer.concat([octets.subarray(0, at), edit.put, rest]);
    }, octetsOf(sample)),
  );
}

export function fuzz(one: FuzzCase): void {
  const { samples, pieces, read, size = RUN_SIZE } = one;
  const check = (octets: Buffer): void => {
    const before = process.cpuUsage();
    read(octets);
    const ms = process.cpuUsage(before).user / 1000;
    assert.ok(
      ms < PROCESSOR_MS_MAX,
      `${ms} ms for ${JSON.stringify(`${octets.subarray(0, 200)}`)}`,
    );
  };
  const checkRun = (sample: Buffer, at: number, piece: Buffer): void => {
    const run = Buffer.alloc(size - (size % piece.length), piece);
    const from = at % (sample.length + 1);
    check(Buffer.concat([sample.subarray(0, from), run, sample.subarray(from)]));
  };
  bounded(() => {
    for (const sample of samples) check(octetsOf(sample));
    fc.assert(fc.property(spoiled(one), check), { numRuns: isLong ? 5000 : 150 });
    // Not shrunk: each try would take as long as the failure.
    const places = fc.tuple(fc.constantFrom(...samples), fc.nat(100_003));
    const drawn = fc.sample(places, (isLong ? 20 : 1) * pieces.length);
    for (const [i, [sample, at]] of drawn.entries()) {
      checkRun(octetsOf(sample), at, octetsOf(pieces[i % pieces.length]!));
    }
  });
}
