// SPDX-License-Identifier: Apache-2.0
/** The checked-in program is what its sources say; so nobody needs the compiler to build or run it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  compileProgram,
  findCompiler,
  PROGRAM_FILE,
  programHeader,
} from "../../scripts/xdp/compile.ts";
import type { ProgramParts } from "../../scripts/xdp/object.ts";
import { FINGERPRINT } from "../../src/base/layout/gen/enums.ts";

const kept = readFileSync(PROGRAM_FILE, "utf8");
const [, version] = /program_compiler\[\] = "clang ([\d.]+)"/.exec(kept)!;
const compiler = findCompiler();
const skip =
  compiler === null
    ? "no clang with the target bpf is installed"
    : compiler.version !== version && `the program was made by clang ${version}`;

const program = skip === false ? compileProgram() : null;

test("the checked-in program matches its sources", { skip }, () => {
  // Not assert.equal: the difference of two such texts tells nobody anything.
  assert.ok(programHeader(program!) === kept, "run npm run build:xdp");
});

test("the checked-in program matches the current layout", () => {
  const found = /program_fingerprint = (0x[0-9a-f]+)u/.exec(kept)?.[1];
  assert.equal(found, `0x${FINGERPRINT.toString(16)}`, "run npm run build:xdp, with clang");
});

const CALL = 0x85;
const MOVE = 0xbf;
const ADD = 0x07;
const FRAME_REGISTER = 10;

/** Frames and octets of stack that a function needs with its callees, as Linux 6.1 counts them. */
function needsOf(parts: ProgramParts, number: number): { frames: number; stack: number } {
  const { instructions: octets, functions } = parts;
  const view = new DataView(octets.buffer, octets.byteOffset, octets.byteLength);
  const end = (functions[number + 1]?.[0] ?? octets.length / 8) * 8;
  const most = { frames: 0, stack: 0 };
  let own = 1;
  for (let at = functions[number]![0] * 8; at < end; at += 8) {
    const [code, to, from] = [octets[at]!, octets[at + 1]! & 15, octets[at + 1]! >> 4];
    if (code === CALL && from === 1) {
      const first = at / 8 + 1 + view.getInt32(at + 4, true);
      const callee = functions.findIndex(([its]) => its === first);
      const { frames, stack } = needsOf(parts, callee);
      most.frames = Math.max(most.frames, frames);
      most.stack = Math.max(most.stack, stack);
    } else if (code === MOVE && from === FRAME_REGISTER && octets[at + 8] === ADD) {
      own = Math.max(own, -view.getInt32(at + 12, true));
    } else if (to === FRAME_REGISTER) {
      own = Math.max(own, -view.getInt16(at + 2, true));
    }
  }
  return { frames: most.frames + 1, stack: most.stack + Math.ceil(own / 32) * 32 };
}

// Recent systems accept more, so loading the program does not show it.
test("calls are no deeper than the oldest supported Linux allows", { skip }, (t) => {
  const { frames, stack } = needsOf(program!, 0);
  t.diagnostic(`${frames} frames, ${stack} bytes of stack`);
  assert.ok(frames <= 8 && stack <= 512, `${frames} frames, ${stack} bytes of stack`);
});
