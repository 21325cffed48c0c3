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
  /** Runs and traces a reload. `work` returns whether it succeeded. */
  reload(work: () => boolean): boolean;
  compiling(subject: string): void;
  /** Ends that span. `error` is "" on success. */
  compiled(subject: string, error: string): void;
  /** Runs and traces a publication. `errorOf` returns why it was refused, or "". */
  publish<T>(work: () => T, errorOf: (result: T) => string): T;
  /** Records a state change of an endpoint, a POP or another subject as a span. */
  turned(transition: Transition): void;
}

type Context = Pick<Span, "traceId" | "spanId">;

/** The most running compilations that are traced. Further ones get no span. */
const COMPILING_MAX = 1000;

export function createTracer(onSpan: (span: Span) => void): Tracer {
  const compilations = new Map<string, { readonly at: number; readonly parent: Context | null }>();
  let currentReload: Context | null = null;
  let lastCompilation: Context | null = null;

  const endSpan = (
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
      currentReload = createSpanContext(null);
      const context = currentReload;
      const isGood = work();
      currentReload = null;
      const error = isGood ? "" : "the configuration was refused";
      endSpan(context, null, { name: "reload", startMs, attributes: {}, error });
      return isGood;
    },
    compiling(subject) {
      if (compilations.size >= COMPILING_MAX) return;
      compilations.set(subject, { at: unixMs(), parent: currentReload });
    },
    compiled(subject, error) {
      const begun = compilations.get(subject);
      if (begun === undefined) return;
      compilations.delete(subject);
      const { at: startMs, parent } = begun;
      lastCompilation = createSpanContext(parent);
      const attributes = { "azimuth.subject": subject };
      endSpan(lastCompilation, parent, { name: "compile", startMs, attributes, error });
    },
    publish(work, errorOf) {
      const startMs = unixMs();
      const result = work();
      const error = errorOf(result);
      endSpan(createSpanContext(lastCompilation), lastCompilation, {
        name: "publish",
        startMs,
        attributes: {},
        error,
      });
      lastCompilation = null;
      return result;
    },
    turned({ atMs, kind, subject, from, to, reason }) {
      const fields = { kind, subject, from, to, reason };
      const attributes = Object.fromEntries(
        Object.entries(fields).map(([name, value]) => [`azimuth.${name}`, value]),
      );
      endSpan(createSpanContext(null), null, {
        name: `${kind} change`,
        startMs: atMs,
        attributes,
        error: "",
      });
    },
  };
}

export function createSpanContext(parent: Context | null): Context {
  const traceId = parent?.traceId ?? randomBytes(16).toString("hex");
  return { traceId, spanId: randomBytes(8).toString("hex") };
}

function unixMs(): number {
  return performance.timeOrigin + performance.now();
}
