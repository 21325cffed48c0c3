// SPDX-License-Identifier: Apache-2.0
/** The compiler of the program at XDP, and the header that its result goes into. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FINGERPRINT } from "../../src/base/layout/gen/enums.ts";
import { ROOT } from "../native/cmake.ts";
import { type ProgramParts, programParts } from "./object.ts";

export const PROGRAM_FILE = join(ROOT, "native/gen/xdp.hh");

/** The compiler whose result is checked in: another one makes other instructions of the same. */
const COMPILERS = [process.env["CLANG"] ?? "clang-14", "clang"];

const ARGUMENTS = [
  // Version 3 of the instructions has 32-bit comparisons, and additions that give back what was there.
  ...["-target", "bpfel", "-mcpu=v3", "-std=c++20", "-O2", "-g"],
  ...["-ffreestanding", "-fno-exceptions", "-fno-rtti", "-nostdinc", "-nostdinc++"],
  ...["-Wall", "-Wextra", "-Werror", "-Wno-unused-function"],
  ...["-Inative/xdp/shim", "-Inative", "-c", "native/xdp/answer.cc"],
];

export interface Compiler {
  readonly program: string;
  /** `14.0.6`. */
  readonly version: string;
}

/** A clang that knows the target; null if there is none. */
export function findCompiler(): Compiler | null {
  for (const program of COMPILERS) {
    const targets = spawnSync(program, ["--print-targets"], { encoding: "utf8" });
    if (targets.status !== 0 || !/\bbpfel\b/.test(targets.stdout)) continue;
    const said = spawnSync(program, ["--version"], { encoding: "utf8" }).stdout;
    return { program, version: /version ([\d.]+)/.exec(said)?.[1] ?? "" };
  }
  return null;
}

export interface CompiledProgram extends ProgramParts {
  readonly compiler: Compiler;
}

/** Compiles native/xdp; throws what the compiler says. `defines` are for tests. */
export function compileProgram(defines: readonly string[] = []): CompiledProgram {
  const compiler = findCompiler();
  if (compiler === null) throw new Error("clang with the target bpf is not installed");
  const folder = mkdtempSync(join(tmpdir(), "azimuth-xdp-"));
  try {
    const object = join(folder, "answer.o");
    const run = spawnSync(compiler.program, [...ARGUMENTS, ...defines, "-o", object], {
      cwd: ROOT,
      encoding: "utf8",
    });
    if (run.status !== 0) throw new Error(`${run.stdout}${run.stderr}`);
    return { ...programParts(readFileSync(object), "xdp"), compiler };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const HEAD = `// SPDX-License-Identifier: Apache-2.0
// Generated from native/xdp by scripts/build-xdp.ts. Not edited.
#pragma once
#include <cstdint>

namespace azimuth::xdp {
`;

/** The parts as arrays of words. */
export function programHeader({ compiler, ...parts }: CompiledProgram): string {
  const padded = new Uint8Array(Math.ceil(parts.types.length / 8) * 8);
  padded.set(parts.types);
  const functions = parts.functions.map(([first, type]) => `  {${first}, ${type}},\n`).join("");
  return [
    HEAD,
    `// The compiler, and the layout that it was compiled for.\n`,
    `constexpr char program_compiler[] = "clang ${compiler.version}";\n`,
    `constexpr uint32_t program_fingerprint = 0x${FINGERPRINT.toString(16)}u;\n\n`,
    `// Instructions; the first is that of \`serve\`.\n`,
    wordsOf("program_instructions", parts.instructions),
    `\n// Types of its functions (BTF).\n`,
    `constexpr uint32_t program_types_size = ${parts.types.length};\n`,
    wordsOf("program_types", padded),
    `\n// First instruction and type of each function.\n`,
    `constexpr uint32_t program_functions[][2] = {\n${functions}};\n\n`,
    `}  // namespace azimuth::xdp\n`,
  ].join("");
}

function wordsOf(name: string, octets: Uint8Array): string {
  const view = new DataView(octets.buffer, octets.byteOffset, octets.byteLength);
  const words = Array.from({ length: octets.length / 8 }, (_, i) =>
    view.getBigUint64(i * 8, true).toString(16),
  );
  let text = `constexpr uint64_t ${name}[] = {\n`;
  for (let i = 0; i < words.length; i += 4) {
    const line = words.slice(i, i + 4).map((word) => `0x${word}u`);
    text += `  ${line.join(", ")},\n`;
  }
  return `${text}};\n`;
}
