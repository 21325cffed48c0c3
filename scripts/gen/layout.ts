// SPDX-License-Identifier: Apache-2.0
/** Generated layout: TypeScript offsets, C++ structs, the memory and limits pages. */
import { controlStructs, readerStates } from "../../src/base/layout/control.ts";
import { counters, DURATION_BOUNDS_MICROS, histograms, typeCounters } from "../../src/base/layout/counters.ts";
import { forwardFlags, forwardStructs } from "../../src/base/layout/forward.ts";
import { limits } from "../../src/base/layout/limits.ts";
import { overloadStructs } from "../../src/base/layout/overload.ts";
import { allDownRules, pickers, planStates, planStructs } from "../../src/base/layout/plan.ts";
import { constantCase, listFieldOffsets, sizeOf, snakeCase, type Struct } from "../../src/base/layout/schema.ts";
import {
  identityMarks,
  limitModes,
  requestActions,
  settingsFlags,
  settingsStructs,
} from "../../src/base/layout/settings.ts";
import {
  packetSlot,
  slabStructs,
  slotFlags,
  transports,
  verdicts,
} from "../../src/base/layout/slab.ts";
import {
  addedPolicyFlags,
  addedTableStructs,
  addedZoneFlags,
  endpointFlags,
  leafLayers,
  nodeFlags,
  policyFlags,
  rrsetFlags,
  segmentKinds,
  tableStructs,
  zoneFlags,
} from "../../src/base/layout/table.ts";
import { packStops, transferStructs } from "../../src/base/layout/transfer.ts";

const HEAD = "// SPDX-License-Identifier: Apache-2.0\n// Generated from src/base/layout by scripts/gen.ts. Not edited.\n";

/** Constant sets that both languages name. */
const enums: Record<string, Record<string, number>> = {
  SegmentKind: segmentKinds,
  ZoneFlag: { ...zoneFlags, ...addedZoneFlags },
  NodeFlag: nodeFlags,
  RRsetFlag: rrsetFlags,
  LeafLayer: leafLayers,
  PolicyFlag: { ...policyFlags, ...addedPolicyFlags },
  EndpointFlag: endpointFlags,
  Picker: pickers,
  AllDown: allDownRules,
  PlanState: planStates,
  ReaderState: readerStates,
  Transport: transports,
  SlotFlag: slotFlags,
  SettingsFlag: settingsFlags,
  IdentityMark: identityMarks,
  LimitMode: limitModes,
  RequestAction: requestActions,
  Verdict: verdicts,
  PackStop: packStops,
  ForwardFlag: forwardFlags,
};

const groups: Record<string, readonly Struct[]> = {
  table: [...tableStructs, ...addedTableStructs],
  plan: planStructs,
  control: controlStructs,
  slab: slabStructs,
  settings: settingsStructs,
  transfer: transferStructs,
  forward: forwardStructs,
  overload: overloadStructs,
};

/** `RRsetRef` → `RRSET_REF`. */
function constantOf(name: string): string {
  return constantCase(name.replace("RRset", "Rrset"));
}

/** A hash of everything that makes the layout what it is: FNV-1a over its canonical text. */
function fingerprint(): number {
  const all = [...Object.values(groups).flat(), packetSlot];
  return hashText([
    all.map((s) => [s.name, s.fields.map((f) => [f.kind, f.name, f.count]), sizeOf(s)]),
    enums,
    Object.keys(counters),
    [Object.keys(histograms), DURATION_BOUNDS_MICROS],
    Object.entries(limits).map(([name, row]) => [name, row.value]),
  ]);
}

/** Bounds that decide whether a saved table is sound, or how it is read. */
const tableLimits: readonly (keyof typeof limits)[] = [
  ...(["PROBE_MAX", "SHARD_OWNERS_MAX", "INDEX_ZONES_MAX", "SEGMENT_ALIGN"] as const),
  ...(["DENIAL_ENTRIES_MEAN", "DENIAL_KEY_SIZE_MAX", "MAP_SEARCH_STEPS_MAX"] as const),
  ...(["PLAN_ENTRIES_MAX", "PLAN_ROW_BITS", "GROUP_SCAN_MAX", "GROUP_SLOT_BITS_MAX"] as const),
  ...(["ENDPOINT_RECORDS_MAX", "ENDPOINT_RECORDS_SIZE_MAX"] as const),
];

/** The same of what a saved table consists of: a new counter must not make old tables unreadable. */
function tableFingerprint(): number {
  const structs = [...tableStructs, ...planStructs];
  return hashText([
    structs.map((s) => [s.name, s.fields.map((f) => [f.kind, f.name, f.count]), sizeOf(s)]),
    [segmentKinds, zoneFlags, nodeFlags, rrsetFlags, leafLayers, policyFlags, endpointFlags],
    [pickers, allDownRules, planStates],
    tableLimits.map((name) => [name, limits[name].value]),
  ]);
}

function hashText(value: unknown): number {
  let hash = 0x811c9dc5;
  for (const octet of new TextEncoder().encode(JSON.stringify(value))) {
    hash = Math.imul(hash ^ octet, 0x01000193);
  }
  return hash >>> 0;
}

function typescriptOf(structs: readonly Struct[]): string {
  let out = HEAD;
  for (const s of structs) {
    const name = constantOf(s.name);
    out += `\n/** ${s.doc} */\nexport const ${name}_SIZE = ${sizeOf(s)};\n`;
    const at = listFieldOffsets(s);
    s.fields.forEach((field, i) => {
      const kind = field.count > 1 ? `${field.kind}[${field.count}]` : field.kind;
      out += `/** ${kind}. ${field.doc} */\nexport const ${name}_${constantCase(field.name)} = ${at[i]};\n`;
    });
  }
  return out;
}

function typescriptEnums(): string {
  let out = HEAD;
  for (const [name, values] of Object.entries(enums)) {
    out += "\n";
    for (const [key, value] of Object.entries(values)) {
      out += `export const ${constantOf(name)}_${key} = ${value > 0xffff ? `0x${value.toString(16)}` : value};\n`;
    }
  }
  out += `\n/** Hash of the whole layout. Equal on both sides, or they do not share memory. */\n`;
  out += `export const FINGERPRINT = 0x${fingerprint().toString(16)};\n`;
  out += `/** The same of the saved table alone: segments and plan memory. */\n`;
  out += `export const TABLE_FINGERPRINT = 0x${tableFingerprint().toString(16)};\n`;
  return out;
}

/** Buckets, the one above all bounds, and the sum. */
const HISTOGRAM_WORDS = DURATION_BOUNDS_MICROS.length + 2;

/** Of one worker, in whole cache lines. */
function blockWords(): number {
  const words = Object.keys(counters).length + Object.keys(histograms).length * HISTOGRAM_WORDS;
  return Math.ceil(words / 8) * 8;
}

/** A word of the same memory. */
const policyTalliesAt = (): number => blockWords() + limits.ZONE_TALLIES_MAX.value;

/** The word of each RR type, up to the highest one that has a counter of its own. */
function typeWords(): readonly number[] {
  const names = Object.keys(counters);
  const own = new Map<number, string>(Object.entries(typeCounters).map(([name, type]) => [type, name]));
  const length = Math.max(...own.keys()) + 1;
  return Array.from({ length }, (_, type) => names.indexOf(own.get(type) ?? "typeOther"));
}

const TYPE_WORDS_DOC = "The word that counts each RR type. Higher types count as type 0.";

function typescriptCounters(): string {
  let out = HEAD;
  Object.entries(counters).forEach(([name, row], i) => {
    out += `/** ${row.metric}${row.labels === "" ? "" : `{${row.labels}}`}: ${row.help} */\n`;
    out += `export const COUNTER_${constantCase(name)} = ${i};\n`;
  });
  const count = Object.keys(counters).length;
  out += "\n/** First bucket of each histogram; its sum in microseconds is the last of its words. */\n";
  Object.keys(histograms).forEach((name, i) => {
    out += `export const HISTOGRAM_${constantCase(name)} = ${count + i * HISTOGRAM_WORDS};\n`;
  });
  out += `export const HISTOGRAM_WORDS = ${HISTOGRAM_WORDS};\n`;
  out += `\n/** f64 words of one worker's block, whole cache lines. Answers by zone follow (Zone.tally). */\n`;
  out += `export const COUNTER_BLOCK_WORDS = ${blockWords()};\nexport const COUNTER_COUNT = ${count};\n`;
  out += `/** Where answers by policy and POP begin, behind those by zone (Plan.tally). */\n`;
  out += `export const POLICY_TALLIES_AT = ${policyTalliesAt()};\n`;
  out += `\n/** ${TYPE_WORDS_DOC} */\nexport const TYPE_WORDS = new Uint8Array([${typeWords().join(", ")}]);\n`;
  return out;
}

function cppOf(): string {
  const types: Record<string, string> = {
    u8: "uint8_t",
    u16: "uint16_t",
    u32: "uint32_t",
    f64: "double",
    ms: "WrappedMs",
    ref: "uint32_t",
    bytes: "uint8_t",
  };
  let out = `${HEAD}#pragma once\n#include <cstddef>\n#include <cstdint>\n\n#include "../src/wrapping.hh"\n\nnamespace azimuth {\n`;
  for (const s of Object.values(groups).flat()) {
    out += `\n// ${s.doc}\nstruct ${s.name} {\n`;
    for (const field of s.fields) {
      const suffix = field.count > 1 ? `[${field.count}]` : "";
      out += `  ${types[field.kind]} ${snakeCase(field.name)}${suffix};  // ${field.doc}\n`;
    }
    out += `};\nstatic_assert(sizeof(${s.name}) == ${sizeOf(s)});\n`;
    const at = listFieldOffsets(s);
    s.fields.forEach((field, i) => {
      out += `static_assert(offsetof(${s.name}, ${snakeCase(field.name)}) == ${at[i]});\n`;
    });
  }
  for (const [name, values] of Object.entries(enums)) {
    out += `\nenum class ${name} : uint32_t {\n`;
    for (const [key, value] of Object.entries(values)) {
      const pascal = key.toLowerCase().replace(/(^|_)([a-z0-9])/g, (_, __, c: string) => c.toUpperCase());
      out += `  ${pascal} = ${value}u,\n`;
    }
    out += "};\n";
  }
  out += `\nconstexpr uint32_t layout_fingerprint = 0x${fingerprint().toString(16)}u;\nconstexpr uint32_t table_fingerprint = 0x${tableFingerprint().toString(16)}u;\n\n}  // namespace azimuth\n`;
  return out;
}

function cppLimits(): string {
  let out = `${HEAD}#pragma once\n#include <cstdint>\n\nnamespace azimuth {\n\n`;
  for (const [name, row] of Object.entries(limits)) {
    out += `// ${row.doc}\nconstexpr uint32_t ${name.toLowerCase()} = ${row.value}u;\n`;
  }
  return `${out}\n}  // namespace azimuth\n`;
}

function cppCounters(): string {
  let out = `${HEAD}#pragma once\n#include <cstddef>\n#include <cstdint>\n\nnamespace azimuth {\n\n// One worker's counters.\nstruct alignas(64) Counters {\n`;
  for (const [name, row] of Object.entries(counters)) {
    out += `  double ${snakeCase(name)};  // ${row.metric}${row.labels === "" ? "" : `{${row.labels}}`}\n`;
  }
  for (const [name, { metric }] of Object.entries(histograms)) {
    out += `  double ${snakeCase(name)}[${HISTOGRAM_WORDS}];  // ${metric}: buckets, then the sum in microseconds\n`;
  }
  out += `};\nstatic_assert(sizeof(Counters) == ${blockWords() * 8});\n\n`;
  out += "// Words of the same memory: where answers by zone begin (Zone::tally), and by policy and POP (Plan::tally).\n";
  out += `constexpr uint32_t zone_tallies_at = ${blockWords()};\nconstexpr uint32_t policy_tallies_at = ${policyTalliesAt()};\n\n`;
  out += `// ${TYPE_WORDS_DOC}\nconstexpr uint32_t type_words_size = ${typeWords().length};\n`;
  out += `constexpr uint8_t type_words[type_words_size] = {${typeWords().join(", ")}};\n\n`;
  out += "// Upper bounds of the buckets of all histograms.\n";
  out += `constexpr uint32_t duration_bounds_us[] = {${DURATION_BOUNDS_MICROS.join(", ")}};\n\n}  // namespace azimuth\n`;
  return out;
}

const PAGE = "<!-- Generated from src/base/layout by scripts/gen.ts. Not edited. -->\n\n";

function memoryPage(): string {
  let out = `${PAGE}# Memory layout\n\nFingerprint \`0x${fingerprint().toString(16)}\`, of the saved table \`0x${tableFingerprint().toString(16)}\`. Integers are little-endian.\n`;
  for (const [group, structs] of Object.entries(groups)) {
    out += `\n## ${group}\n`;
    for (const s of structs) {
      out += `\n### ${s.name}, ${sizeOf(s)} octets\n\n${s.doc}\n\n| offset | kind | field | meaning |\n|---|---|---|---|\n`;
      const at = listFieldOffsets(s);
      s.fields.forEach((f, i) => {
        out += `| ${at[i]} | ${f.kind}${f.count > 1 ? `[${f.count}]` : ""} | ${f.name} | ${f.doc.replaceAll("|", "\\|")} |\n`;
      });
    }
  }
  return out;
}

function limitsPage(): string {
  let out = `${PAGE}# Limits\n\n| name | value | why |\n|---|---|---|\n`;
  for (const [name, row] of Object.entries(limits)) out += `| ${name} | ${row.value} | ${row.doc} |\n`;
  return out;
}

/** One line per metric of the data plane, with the labels that its samples carry. */
export function layoutFiles(): Record<string, string> {
  const files: Record<string, string> = {
    "src/base/layout/gen/enums.ts": typescriptEnums(),
    "src/base/layout/gen/counters.ts": typescriptCounters(),
    "native/gen/layout.hh": cppOf(),
    "native/gen/limits.hh": cppLimits(),
    "native/gen/counters.hh": cppCounters(),
    "docs/reference/gen/memory.md": memoryPage(),
    "docs/reference/gen/limits.md": limitsPage(),
  };
  for (const [group, structs] of Object.entries(groups)) {
    files[`src/base/layout/gen/${group}.ts`] = typescriptOf(structs);
  }
  return files;
}
