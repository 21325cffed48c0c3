// SPDX-License-Identifier: Apache-2.0
/**
 * Records the work of the control plane as spans. A reload, its compilations, and the publication
 * that brings them into force are one trace.
 *
 * No context is passed from one to the next, because the control plane compares states and does not
 * know the cause of a change. Work that begins during a reload belongs to that reload, and a
 * publication belongs to the compilation that ended last.
 */
import { randomBytes } from "node:crypto";
import type { Span } from "./otlp.ts";
import type { Transition } from "./transitions.ts";

export interface Tracer {
  /** A reload; `work` gives whether it was good. */
  reload(work: () => boolean): boolean;
  /** A zone or map is to be compiled. */
  compiling(subject: string): void;
  /** It has been; `error` is "" if it was sound. */
  compiled(subject: string, error: string): void;
  /** Carries a publication out; `work` gives why it was refused, or "". */
  publish<T>(work: () => T, errorOf: (result: T) => string): T;
  /** An endpoint, a POP or something else is in another state. */
  turned(transition: Transition): void;
}

type Context = Pick<Span, "traceId" | "spanId">;

/** Compilations under way that are remembered; of more only the publication is seen. */
const COMPILING_MAX = 1000;

export function createTracer(onSpan: (span: Span) => void): Tracer {
  const compilations = new Map<string, { readonly at: number; readonly parent: Context | null }>();
  let current: Context | null = null;
  let compiledLast: Context | null = null;

  const end = (
    context: Context,
    parent: Context | null,
    rest: Pick<Span, "name" | "startMs" | "attributes" | "error">,
  ): void => {
    const parentSpanId = parent?.spanId ?? "";
    onSpan({ ...context, parentSpanId, isServer: false, endMs: unixMs(), ...rest });
  };

  return {
    reload(work) {
      const startMs = unixMs();
      current = contextIn(null);
      const context = current;
      const isGood = work();
      current = null;
      const error = isGood ? "" : "the configuration was refused";
      end(context, null, { name: "reload", startMs, attributes: {}, error });
      return isGood;
    },
    compiling(subject) {
      if (compilations.size >= COMPILING_MAX) return;
      compilations.set(subject, { at: unixMs(), parent: current });
    },
    compiled(subject, error) {
      const begun = compilations.get(subject);
      if (begun === undefined) return;
      compilations.delete(subject);
      const { at: startMs, parent } = begun;
      compiledLast = contextIn(parent);
      const attributes = { "azimuth.subject": subject };
      end(compiledLast, parent, { name: "compile", startMs, attributes, error });
    },
    publish(work, errorOf) {
      const startMs = unixMs();
      const result = work();
      const error = errorOf(result);
      end(contextIn(compiledLast), compiledLast, {
        name: "publish",
        startMs,
        attributes: {},
        error,
      });
      compiledLast = null;
      return result;
    },
    turned({ atMs, kind, subject, from, to, reason }) {
      const about = { kind, subject, from, to, reason };
      const attributes = Object.fromEntries(
        Object.entries(about).map(([name, value]) => [`azimuth.${name}`, value]),
      );
      end(contextIn(null), null, { name: `${kind} change`, startMs: atMs, attributes, error: "" });
    },
  };
}

/** A new span, in the trace of its parent if it has one. */
export function contextIn(parent: Context | null): Context {
  const traceId = parent?.traceId ?? randomBytes(16).toString("hex");
  return { traceId, spanId: randomBytes(8).toString("hex") };
}

function unixMs(): number {
  return performance.timeOrigin + performance.now();
}
