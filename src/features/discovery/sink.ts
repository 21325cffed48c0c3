// SPDX-License-Identifier: Apache-2.0
/**
 * Collects what one source reports, in the thread `discovery`. It validates and limits the targets,
 * and reports only the difference to the last report. So the control thread has work only when
 * something has changed, however often a source sends its list.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { toPrintableText } from "../../steering/discovery/members.ts";
import type { Lookup, LookupFacts, Sink, Target } from "../../steering/discovery/types.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";

export interface Collector extends Sink {
  /** Returns the changes since the last call; null if there are none. */
  report(): Omit<SourceReport, "key"> | null;
}

const HOST_TARGETS_MAX = 256;
const ID_SIZE_MAX = 512;
const LABEL_SIZE_MAX = 255;
const TEXT_SIZE_MAX = 400;

/** `onChange` is called whenever there may be something to report. */
export function createCollector(lookup: Lookup, onChange: () => void): Collector {
  const targetsMax = lookup.kind === "host" ? HOST_TARGETS_MAX : ENDPOINTS_MAX;
  const labels = "labels" in lookup ? lookup.labels : [];
  const targets = new Map<string, Target>();
  const changed = new Set<string>();
  let status = { facts: undefined as LookupFacts | undefined, failure: null as string | null };
  let reported: typeof status | null = null;
  let [hasList, isWhole] = [false, false];
  /** Why a target was dropped since the last complete list. */
  let refusal: string | undefined;

  const change: Sink["change"] = (put, removed, facts = status.facts) => {
    for (const id of removed) if (targets.delete(id)) changed.add(id);
    for (const rawTarget of put) {
      const target = normalizeTarget(rawTarget, labels);
      if (target === null) refusal ??= `the target ${rawTarget.id} has no valid address or name`;
      else if (targets.size >= targetsMax && !targets.has(target.id)) {
        refusal = `it has more than ${targetsMax} targets; the others are left out`;
      } else if (!sameValue(targets.get(target.id), target)) {
        targets.set(target.id, target);
        changed.add(target.id);
      }
    }

    status = { ...status, facts };
    onChange();
  };

  return {
    change,
    replace(all, facts = {}) {
      const ids = new Set(all.map(({ id }) => id));
      // After a failure the whole list is sent, since the control thread may have adopted another
      // server's targets meanwhile.
      isWhole ||= !hasList || status.failure !== null;
      [hasList, refusal, status] = [true, undefined, { facts, failure: null }];
      change(all, [...targets.keys().filter((id) => !ids.has(id))]);
    },
    fail(reason) {
      status = { ...status, failure: toPrintableText(reason, TEXT_SIZE_MAX) };
      onChange();
    },
    report() {
      const warning = refusal ?? status.facts?.warning;
      const facts = warning
        ? { ...status.facts, warning: toPrintableText(warning, TEXT_SIZE_MAX) }
        : status.facts;
      const next = { ...status, facts };
      if (!isWhole && changed.size === 0 && sameValue(next, reported)) return null;

      const put = [...(isWhole ? targets.keys() : changed)].flatMap((id) => targets.get(id) ?? []);
      const report = {
        ...next,
        isWhole,
        put,
        removed: [...changed].filter((id) => !targets.has(id)),
      };

      [reported, isWhole] = [next, false];
      changed.clear();
      return report;
    },
  };
}

/**
 * Returns a target in canonical form, with only the known fields and the `wanted` labels; null if
 * it lacks a valid id, or both address and name.
 */
function normalizeTarget(target: Target, wanted: readonly string[]): Target | null {
  const { id, port = 0, weightFactor = 1 } = target;
  const [v4, v6] = [canonicalizeAddress(target.v4, 4), canonicalizeAddress(target.v6, 16)];
  const name = target.host === undefined || v4 || v6 ? null : nameFromText(target.host);
  if (id === "" || id.length > ID_SIZE_MAX || !(v4 || v6 || name)) return null;

  const labels = Object.entries(target.labels ?? {})
    .filter(([key]) => wanted.includes(key))
    .map(([key, value]) => [key, String(value).slice(0, LABEL_SIZE_MAX)]);
  return {
    id,
    ...(v4 && { v4 }),
    ...(v6 && { v6 }),
    ...(name && { host: nameToText(lowerName(name)) }),
    ...(Number.isInteger(port) && port > 0 && port <= 65_535 && { port }),
    ...(Number.isInteger(weightFactor) &&
      weightFactor >= 0 &&
      weightFactor !== 1 && { weightFactor }),
    ...(target.phase && { phase: target.phase, drain: true }),
    ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
  };
}

function canonicalizeAddress(text: string | undefined, size: number): string | null {
  const octets = text === undefined ? null : addressFromText(text);
  return octets?.length === size ? addressText(octets) : null;
}
