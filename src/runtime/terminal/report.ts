// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the faults of configuration and zone files, as text for people and editors, or as data
 * for programs. A fault is an error or a warning; the output calls it a finding.
 *
 *   zones/example.org:41:1 error ZONE_CNAME_NOT_ALONE www.example.org. has a CNAME and an A
 *     a CNAME may not stand beside other data at one name (RFC 2181 §10.1)
 *   1 finding, 1 error.
 *
 * The first line has the format of compiler messages and is complete by itself, so that editors
 * jump to the place and `grep` finds it. The rule is on a separate line, because it is the same for
 * every fault of this kind and would make the first line too long.
 */
import { relative } from "node:path";
import {
  errorsOf,
  type Fault,
  type FaultRow,
  faults,
  type Severity,
} from "../../base/common/faults.ts";

export interface ReportOptions {
  /** Escape sequences for a terminal. */
  readonly colour: boolean;
  /** Absolute places below this folder are printed relative to it. */
  readonly folder?: string;
  /** Appended to the last line, to state what is still being served. */
  readonly closing?: string;
}

/** All faults in their order, and the closing line. Ends with a line end; "" if there are none. */
export function reportFaults(list: readonly Fault[], options: ReportOptions): string {
  if (list.length === 0) return "";
  const closing = options.closing === undefined ? "" : ` ${options.closing}`;
  const lines = list.flatMap((fault) => formatFault(fault, options));
  return [...lines, `${summary(list)}${closing}`, ""].join("\n");
}

/** `3 findings, 1 error.` */
export function summary(list: readonly Fault[]): string {
  const errorCount = errorsOf(list).length;
  const errors = errorCount === 0 ? "no error" : pluralize(errorCount, "error");
  return `${pluralize(list.length, "finding")}, ${errors}.`;
}

function pluralize(count: number, word: string): string {
  return `${count} ${word}${count === 1 ? "" : "s"}`;
}

function formatFault(fault: Fault, options: ReportOptions): string[] {
  const row: FaultRow = faults[fault.key];
  const severity = paint(row.severity, row.severity, options);
  const where = paint(placeText(fault, options.folder), "place", options);
  const see = row.see === undefined ? "" : ` (${row.see})`;
  const rule = paint(`  ${row.text}${see}`, "rule", options);
  return [`${where} ${severity} ${fault.key} ${escapeControls(fault.detail)}`, rule];
}

/** Returns `file:line:column`, or only the file if the fault concerns it as a whole. */
export function placeText(fault: Fault, folder?: string): string {
  const { file, line, column } = fault.place;
  const inside = folder !== undefined && file.startsWith(`${folder}/`);
  const name = escapeControls(inside ? relative(folder, file) : file);
  return line === 0 ? name : `${name}:${line}:${column}`;
}

/** Input may hold line ends and escape sequences, which a terminal must not interpret. */
function escapeControls(text: string): string {
  return text.replace(
    /[\u0000-\u001f\u007f-\u009f]/g,
    (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}

const SEQUENCES: Readonly<Record<Severity | "place" | "rule", string>> = {
  error: "\u001b[31m",
  warning: "\u001b[33m",
  place: "\u001b[1m",
  rule: "\u001b[2m",
};

function paint(text: string, kind: keyof typeof SEQUENCES, options: ReportOptions): string {
  return options.colour ? `${SEQUENCES[kind]}${text}\u001b[0m` : text;
}

/**
 * Whether to print in colour: on a terminal, unless NO_COLOR is set and not empty (no-color.org),
 * or the terminal is dumb.
 */
export function wantsColour(
  stream: { readonly isTTY?: boolean },
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  if ((environment["NO_COLOR"] ?? "") !== "") return false;
  return stream.isTTY === true && environment["TERM"] !== "dumb";
}

export interface FaultReport {
  readonly file: string;
  /** From 1; 0 for the file as a whole. */
  readonly line: number;
  readonly column: number;
  readonly severity: Severity;
  readonly code: string;
  /** What is wrong in this case. */
  readonly detail: string;
  /** The rule, which is the same for every fault with this code. */
  readonly text: string;
  readonly see?: string;
}

export function faultReport(fault: Fault): FaultReport {
  const row: FaultRow = faults[fault.key];
  const { severity, text, see } = row;
  return {
    ...fault.place,
    severity,
    code: fault.key,
    detail: fault.detail,
    text,
    ...(see === undefined ? {} : { see }),
  };
}

/** All findings as plain data: what every `--json` form holds. */
export interface FaultsDocument {
  /** The number of `faults`, warnings included. */
  readonly findings: number;
  readonly errors: number;
  readonly faults: readonly FaultReport[];
}

export function faultsDocument(list: readonly Fault[]): FaultsDocument {
  const errors = errorsOf(list).length;
  return { findings: list.length, errors, faults: list.map(faultReport) };
}
