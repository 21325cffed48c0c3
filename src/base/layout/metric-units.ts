// SPDX-License-Identifier: Apache-2.0
/**
 * Metrics in the base units of Prometheus, in addition to their original names.
 *
 * Prometheus recommends seconds and bytes, but the counters of the data plane are whole
 * microseconds. Both names are exported, so that dashboards with the old names still work.
 */

export interface BaseUnit {
  readonly name: string;
  /** The value is divided by it. */
  readonly divisor: number;
}

/** The same metric in its base unit; null if that is what it is in. */
export function baseUnitOf(metric: string): BaseUnit | null {
  if (/_octets(_|$)/.test(metric)) return { name: metric.replace("_octets", "_bytes"), divisor: 1 };
  if (!/_microseconds(_|$)/.test(metric)) return null;
  return { name: metric.replace("_microseconds", "_seconds"), divisor: 1e6 };
}

/** Help of the old name. */
export function legacyHelp(help: string, { name }: BaseUnit): string {
  return `${help} Kept for older dashboards: ${name} replaces it.`;
}
