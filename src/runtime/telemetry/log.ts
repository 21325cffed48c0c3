// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the log of a thread, which writes one JSON object per line to stderr and leaves out
 * secrets.
 *
 * Each thread makes its own log with `createLog` and writes to file descriptor 2 itself. The
 * obvious alternative, a logging thread, would lose the last lines of a thread that dies, which
 * matter most. Each line is one write that never waits (stderr.ts), so lines of different threads
 * do not mix. That is fast enough because nothing is logged per packet.
 *
 * Secrets are recognised by the name of the field, at any depth. A list of paths would be
 * incomplete as soon as a new object is logged.
 *
 * Invariants
 *   L1  A field with the name of a secret is never written, whatever its value.
 *   L2  Every line has `time` in ISO 8601, `level` as a word and `thread`.
 *   L3  Logging never throws for any shape of the data: the depth is limited, and cycles are cut.
 */
import { createRequire } from "node:module";
import { isatty } from "node:tty";
import { type DestinationStream, type Logger, pino } from "pino";
import { writeStderr } from "./stderr.ts";

export type Log = Logger;

const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export interface LogOptions {
  /** Name of the thread: `main`, `control`, `udp-0`. Becomes a field of every line. */
  readonly thread: string;
  readonly level?: LogLevel;
  /** `auto` is pretty only on a terminal, and only where pino-pretty is installed. */
  readonly format?: "auto" | "json" | "pretty";
  /** Fields of every line, such as the server's name. */
  readonly base?: Readonly<Record<string, unknown>>;
  /** Replaces stderr. It gets JSON unless the format is `pretty`. */
  readonly destination?: DestinationStream;
}

export function createLog(options: LogOptions): Log {
  const config = {
    level: options.level ?? "info",
    base: redact({ ...options.base, thread: options.thread }),
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: {
      level: (label: string) => ({ level: label }),
      log: redact,
    },
    serializers: {
      // Libraries attach requests and options to their errors, so those are searched for secrets
      // too.
      err: (error: unknown) =>
        error instanceof Error ? redact({ ...pino.stdSerializers.err(error) }) : error,
    },
  };

  const log = pino(config, chooseDestination(options));
  // Pino does not pass a child's fields through the formatter. Children inherit from this log, so
  // one override covers all.
  const child = log.child;
  log.child = function (this: Log, bindings: Record<string, unknown>, childOptions) {
    return child.call(this, redact(bindings), childOptions);
  } as typeof log.child;
  return log;
}

export const REDACTED = "[redacted]";

/** Values nested deeper than this are left out instead of searched. */
const DEPTH_MAX = 8;

/** Names of fields that hold secrets, compared without case, `-` and `_`. */
const SECRET_NAME =
  /^(.*(secret|password|passwd|passphrase|token|credentials?)|(private|api|tsig|signing)key|authorization|cookie|setcookie)$/;

export function redact(fields: Record<string, unknown>): Record<string, unknown> {
  return redactRecord(fields, 0);
}

function redactRecord(fields: object, depth: number): Record<string, unknown> {
  const copy: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(fields)) {
    const isSecret = SECRET_NAME.test(name.toLowerCase().replaceAll(/[-_]/g, ""));
    // An error in `err` is left to the serializer. A copy would lose its message and stack.
    if (name === "err" && depth === 0 && value instanceof Error) copy[name] = value;
    else copy[name] = isSecret ? REDACTED : redactValue(value, depth + 1);
  }
  return copy;
}

function redactValue(value: unknown, depth: number): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return value;
  // Message and name are not enumerable, so a copy of the fields would be empty.
  if (value instanceof Error) return { type: value.name, message: value.message };
  if (value instanceof Date) return value;
  if (ArrayBuffer.isView(value)) return `[${value.byteLength} octets]`;
  if (depth >= DEPTH_MAX) return "[deep]";
  if (Array.isArray(value)) return value.map((item) => redactValue(item, depth + 1));
  return redactRecord(value, depth);
}

function chooseDestination(options: LogOptions): DestinationStream {
  const format = options.format ?? "auto";
  const isTerminal = options.destination === undefined && isatty(2);
  const destination = options.destination ?? { write: writeStderr };
  if (format === "pretty" || (format === "auto" && isTerminal)) {
    return createPrettyStream(destination, isTerminal) ?? destination;
  }
  return destination;
}

/** Formats lines for people. Returns null if pino-pretty is not installed. */
function createPrettyStream(
  destination: DestinationStream,
  colorize: boolean,
): DestinationStream | null {
  let module: { prettyFactory: (options: object) => (line: string) => string };
  try {
    module = createRequire(import.meta.url)("pino-pretty") as typeof module;
  } catch {
    return null;
  }
  const pretty = module.prettyFactory({
    colorize,
    ignore: "thread",
    translateTime: "SYS:HH:MM:ss.l",
    messageFormat: "{thread}: {msg}",
  });
  return { write: (line: string) => destination.write(pretty(line)) };
}
