// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the warnings of `azimuth check` that can be computed only after a change is served, because
 * they need the signer, the settings of the zone, or other zones. So a dry run lacks them.
 */

import { childZones } from "../../reconciler/live-review/signing.ts";
import { type AliasTargets, warnOfFailingAliases } from "../../reconciler/review/aliases.ts";
import { isSigned, withChildren } from "../../reconciler/review/signed-zones.ts";
import { findSigningFaults, openServedSource } from "../../reconciler/review/signing.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { Rights } from "../../steering/resource/types.ts";
import { limitAliases } from "./foreign-zones.ts";

export function findFailingAliases(
  host: Host,
  apex: string,
  targets: AliasTargets,
  rights?: Rights,
): string[] {
  if (targets.length === 0) return [];

  const { aliases = [] } = host.services.zonePart(apex);
  return warnOfFailingAliases(targets, limitAliases(host, aliases, rights));
}

interface Scope {
  /**
   * False if no changed record passes `concernsSigning`. Such a change skips the costly reading of
   * the zone.
   */
  readonly readsZone: boolean;
  /** A warning names another zone only if that zone passes this test. */
  readonly isShown?: ((apex: string) => boolean) | undefined;
}

/**
 * Records the signing warnings before a change. The returned function, called after the change,
 * lists the new ones.
 */
export function watchSigningWarnings(host: Host, apex: string, scope: Scope): () => string[] {
  const listWarnings = () => [
    ...listSignerWarnings(host, apex),
    ...(scope.readsZone ? checkSignedZone(host, apex, scope.isShown) : []),
  ];

  const known = new Set(listWarnings());
  return () => listWarnings().filter((warning) => !known.has(warning));
}

/** Logs the warnings after an UPDATE, whose reply cannot carry them. */
export function logServedFindings(host: Host, zone: string, targets: AliasTargets): void {
  const warnings = [
    ...findFailingAliases(host, zone, targets),
    ...listSignerWarnings(host, zone),
    ...checkSignedZone(host, zone),
  ];
  if (warnings.length > 0) host.log.warn({ zone, warnings }, "the updated zone has warnings");
}

function listSignerWarnings({ loop }: Host, apex: string): string[] {
  if (!isSigned(loop.core.zones.get(apex)?.zone)) return [];
  return loop.signing.listWarnings(apex).map(({ detail }) => detail);
}

function checkSignedZone(
  { loop: { core }, memory }: Host,
  apex: string,
  isShown: Scope["isShown"] = () => true,
): string[] {
  const record = core.zones.get(apex);
  if (!record?.inForce || !isSigned(record.zone)) return [];

  const { zone, children } = withChildren(core.desired, record.zone, childZones);
  const source = openServedSource(memory.table, currentRoot(memory.control), apex);
  const place = { file: zone.file, line: 0, column: 0 };
  const shown = children.filter((child) => isShown(child.apex));
  const faults = findSigningFaults({ zone, children: shown }, source, place);
  return faults.map(({ detail }) => detail);
}
