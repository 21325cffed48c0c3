// SPDX-License-Identifier: Apache-2.0
/**
 * Gives each metric in octets or microseconds a second name in the base unit of Prometheus.
 *
 * Prometheus recommends seconds and bytes, but the counters of the data plane are whole
 * microseconds. Both names are exported, so that dashboards with the old names still work.
 */

export interface BaseUnit {
  readonly name: string;
  /** The value is divided by it. */
  readonly divisor: number;
}

/**
 * Returns the metric's name and divisor in its base unit, or null if it is already in that unit.
 */
export function findBaseUnit(metric: string): BaseUnit | null {
  if (/_octets(_|$)/.test(metric)) return { name: metric.replace("_octets", "_bytes"), divisor: 1 };
  if (!/_microseconds(_|$)/.test(metric)) return null;
  return { name: metric.replace("_microseconds", "_seconds"), divisor: 1e6 };
}

/** The help text of the old name, which points to the new one. */
export function legacyHelp(help: string, { name }: BaseUnit): string {
  return `${help} Kept for older dashboards: ${name} replaces it.`;
}
