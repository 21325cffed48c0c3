// SPDX-License-Identifier: Apache-2.0
/** Signing, as PowerDNS shows it: `dnssec` and `nsec3param` of a zone, and its `cryptokeys`. */
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { type Fields, isMissing, Refusal, textAt } from "../../runtime/powerdns/fields.ts";
import {
  DEFAULT_ALGORITHM,
  isKeyState,
  type KeyState,
  specOf,
} from "../../serving/sign/key-state.ts";
import { readKeyRow } from "../../state/store/key-rows.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import { DEFAULT_SIGNING, readDnssec } from "../../steering/resource/signing.ts";
import type { SigningPolicy } from "../../steering/resource/types.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";

const NSEC3 = "1 0 0 -";

/** Null if the zone has no keys. */
export function keyStateOf({ store }: Host, apex: string): KeyState | null {
  const state = readKeyRow(store.reader, apex)?.state;
  return isKeyState(state) && state.keys.length > 0 ? state : null;
}

/** What is asked for counts, since clients read back what they have sent. A zone may have keys without the option. */
export function isSigned(host: Host, apex: string): boolean {
  const setting = zoneAt(host.configuration.desired(), apex)?.dnssec;
  if (setting !== undefined) return setting !== "off";
  return (host.loop.signing.factsOf(apex)?.windows.length ?? 0) > 0;
}

export function nsec3Of(host: Host, apex: string): string {
  if (!isSigned(host, apex)) return "";
  const setting = zoneAt(host.configuration.desired(), apex)?.dnssec;
  const state = keyStateOf(host, apex);
  const denial = (typeof setting === "object" && setting.denial) || (state && specOf(state).denial);
  return denial === "nsec3" ? NSEC3 : "";
}

/** That of `zoneDefaults`; null if they sign no zone. */
function usualPolicy(host: Host): SigningPolicy | null {
  const { zoneDefaults, signing } = host.configuration.desired();
  const usual = readDnssec(zoneDefaults?.["dnssec"] as ZoneSettings["dnssec"], signing);
  return typeof usual === "object" && typeof usual.dnssec === "object" ? usual.dnssec : null;
}

/** The option `dnssec` that gives a zone keys of this algorithm; null is any. */
export function dnssecFor(host: Host, algorithm: number | null): string {
  const usual = usualPolicy(host) ?? DEFAULT_SIGNING;
  // The others are made for particular zones.
  const general = (host.configuration.desired().signing ?? []).filter(
    ({ awaitsImport, replacesSignatures, parents, providers }) =>
      !awaitsImport && !replacesSignatures && parents.length + providers.length === 0,
  );
  const found = [usual, ...general].find(
    (one) => algorithm === null || (one.algorithm ?? DEFAULT_ALGORITHM) === algorithm,
  );
  if (found === undefined)
    throw new Refusal("algorithm: no policy in section signing of the configuration has it");
  return found.id;
}

function policyOf(host: Host, apex: string): SigningPolicy | null {
  const setting = zoneAt(host.configuration.desired(), apex)?.dnssec;
  return typeof setting === "object" ? setting : (keyStateOf(host, apex)?.policy ?? null);
}

/** The id of the same policy with NSEC3. Any other difference could begin a rollover that nobody asked for. */
function withNsec3({ configuration }: Host, policy: SigningPolicy): string {
  const { signing = [] } = configuration.desired();
  const found = signing.find((one) => sameValue(one, { ...policy, denial: "nsec3" }, "id"));
  if (found !== undefined) return found.id;
  throw new Refusal(
    `nsec3param: section signing of the configuration needs a policy with \`denial: nsec3\` that is otherwise like ${policy.id}`,
  );
}

/** The option `dnssec` after a request. `apex` is null for a new zone. */
export function dnssecAfter(
  host: Host,
  document: Fields,
  now: ZoneSettings["dnssec"],
  apex: string | null,
): ZoneSettings["dnssec"] {
  if (document["presigned"]) {
    throw new Refusal(
      "presigned: a zone that is signed elsewhere needs no setting, but a file or masters",
    );
  }
  if (document["nsec3narrow"])
    throw new Refusal(
      "nsec3narrow: is not supported, because Azimuth signs in advance with a complete NSEC3 chain",
    );
  const wanted = document["dnssec"];
  if (!isMissing(wanted) && typeof wanted !== "boolean")
    throw new Refusal("dnssec: must be true or false");
  const policy = usualPolicy(host);
  const was = apex === null ? policy !== null : isSigned(host, apex);
  // Many clients send `false` for a new zone unasked, so the defaults of zones count then.
  const isOn = wanted === true || (was && (wanted !== false || apex === null));
  const hasNsec3 = was && apex !== null ? nsec3Of(host, apex) !== "" : policy?.denial === "nsec3";
  const parameters = isMissing(document["nsec3param"])
    ? ""
    : textAt(document["nsec3param"], "nsec3param");
  if (parameters !== "" && !(isOn && parameters.trim() === NSEC3)) {
    throw new Refusal(`nsec3param: can only be "${NSEC3}" (RFC 9276), in a signed zone`);
  }
  if (parameters !== "" && !hasNsec3) {
    const own = was && apex !== null ? policyOf(host, apex) : null;
    return withNsec3(host, own ?? policy ?? DEFAULT_SIGNING);
  }
  if (isOn === was) return now;
  if (!isOn) return "off";
  return policy === null ? "on" : undefined;
}
