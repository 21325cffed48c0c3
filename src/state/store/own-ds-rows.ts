// SPDX-License-Identifier: Apache-2.0
/**
 * Records whether Azimuth or the operator has added each DS record of a zone whose parent is on the
 * same server. The records themselves do not show it. There is one row for each such zone.
 */
import { isKeyState } from "../../serving/sign/key-state.ts";
import { readKeyRow } from "./key-rows.ts";
import type { StoreReader } from "./reader.ts";
import { putText, type Write } from "./transaction.ts";

export const OWN_DS_SCOPE = "own-ds";

/** The lists have RDATA in hexadecimal, of the zone's own keys only. */
export interface DsOrigins {
  readonly byAzimuth: readonly string[];
  /** Includes the records of unknown origin. */
  readonly byOperator: readonly string[];
  /** Azimuth has removed its records together with the zone. */
  readonly isWithdrawn?: true;
}

export function readDsOrigins(reader: Pick<StoreReader, "get">, apex: string): DsOrigins {
  const value = reader.get({ scope: OWN_DS_SCOPE, key: apex })?.value;
  return value ? JSON.parse(new TextDecoder().decode(value)) : { byAzimuth: [], byOperator: [] };
}

export function putDsOrigins(apex: string, origins: DsOrigins): Write {
  return putText(OWN_DS_SCOPE, apex, JSON.stringify(origins));
}

export function describeDsOnRemoval(reader: StoreReader, apex: string): string[] {
  const origins = readDsOrigins(reader, apex);
  const warnings = warnOfRemainingDs(apex, origins);
  if (origins.byAzimuth.length === 0) return warnings;

  const state = readKeyRow(reader, apex)?.state;
  if (!isKeyState(state) || state.isHandedOver || state.policy.providers.length > 0) {
    return warnings;
  }
  return [...warnings, `${apex}: the DS that Azimuth added to the parent zone is removed too`];
}

export function warnOfRemainingDs(apex: string, { byOperator }: DsOrigins): string[] {
  if (byOperator.length === 0) return [];
  return [
    `${apex}: its DS stays in the parent zone. Delete it, unless the next signer has the same key`,
  ];
}
