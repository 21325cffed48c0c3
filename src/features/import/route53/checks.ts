// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the health checks of Route 53 to checks of a member.
 *
 * A check without an equivalent becomes a probe that is up until it is told otherwise. So the failover
 * stays in the configuration, and the operator's monitoring can drive it.
 */
import type { Check, Member } from "../../../steering/translate/form.ts";
import type { HealthCheck } from "./export.ts";

export interface CheckContext {
  readonly checks: ReadonlyMap<string, HealthCheck>;
  readonly differs: (text: string) => void;
}

/** For what only the operator's monitoring can know. */
export const PUSHED: Check = { name: "monitor", probe: { kind: "push", otherwise: "up" } };
export const PUSH_ADVICE =
  "it is considered healthy until `azimuth verdict send monitor` says otherwise";

/** Of one endpoint. */
const PROBES_MAX = 16;

/** The member with the health check `id`, besides the checks that it has. */
export function checked(context: CheckContext, id: string, member: Member): Member {
  const found = healthOf(context, id, member);
  const isBoth = member.checks !== undefined && typeof found !== "string" && found.checks;
  const fits = (own: Health): boolean =>
    own.checkAddress === member.checkAddress &&
    (own.checksUpMin ?? member.checksUpMin) === undefined;
  if (typeof found !== "string" && (!isBoth || fits(found))) {
    return {
      ...member,
      ...found,
      ...(isBoth && { checks: [...member.checks!, ...found.checks!] }),
    };
  }
  if (member.checks !== undefined) {
    context.differs(`health check ${id} of an alias is left out: its target has another one`);
    return member;
  }
  context.differs(`health check ${id} ${found}; ${PUSH_ADVICE}`);
  return { ...member, checks: [PUSHED] };
}

type Health = Pick<Member, "checks" | "checksUpMin" | "checkAddress" | "isDown">;

/** A text says why there is no equivalent. */
function healthOf(context: CheckContext, id: string, member: Member): Health | string {
  const check = context.checks.get(id);
  if (check === undefined) return "is not in the export (`aws route53 list-health-checks`)";
  if (check.Disabled) return check.Inverted ? { isDown: true } : {};
  if (check.Inverted) return "is inverted";
  if (check.Type === "CALCULATED") return calculated(context, check, member);
  if (!/^(?:HTTPS?(?:_STR_MATCH)?|TCP)$/.test(check.Type)) return `is of the type ${check.Type}`;
  const checks = [probeOf(check)];
  if (check.IPAddress !== undefined) return { checks, checkAddress: check.IPAddress };
  const name = `${check.FullyQualifiedDomainName?.toLowerCase().replace(/\.$/, "")}.`;
  if (member.records !== undefined) return `checks ${name}, and the record has no address`;
  if (name !== member.target && name !== `${member.host}.`) {
    context.differs(
      `health check ${id} checks ${name}; the probe checks the record's own addresses instead`,
    );
  }
  return { checks };
}

function calculated(context: CheckContext, check: HealthCheck, member: Member): Health | string {
  const { ChildHealthChecks: ids, HealthThreshold: threshold = ids.length } = check;
  if (ids.some((id) => context.checks.get(id)?.Type === "CALCULATED")) return "is nested";
  const children = ids.map((id) => healthOf(context, id, member));
  const odd = children.findIndex((child) => typeof child === "string");
  if (odd >= 0) return `depends on ${ids[odd]}, which ${children[odd]}`;
  const probed = (children as Health[]).filter(({ checks }) => checks !== undefined);
  const healthy = (children as Health[]).filter(({ checks, isDown }) => !checks && !isDown);
  const needed = threshold - healthy.length;
  if (needed <= 0) return {};
  if (needed > probed.length) return { isDown: true };
  if (new Set(probed.map((one) => one.checkAddress)).size > 1) return "combines several addresses";
  if (probed.length > PROBES_MAX) return `combines more than ${PROBES_MAX} checks`;
  return { ...probed[0], checks: probed.flatMap((one) => one.checks!), checksUpMin: needed };
}

/** HTTP has four seconds to connect and two to answer. */
const TIMEOUT_MS = { tcp: 10_000, http: 6000, https: 6000 };

function probeOf(check: HealthCheck): Check {
  const { Type, FullyQualifiedDomainName: name, ResourcePath = "", SearchString } = check;
  const kind = Type === "TCP" ? "tcp" : Type.startsWith("HTTPS") ? "https" : "http";
  const port = check.Port ?? (kind === "https" ? 443 : 80);
  const pace = {
    intervalMs: check.RequestInterval * 1000,
    timeoutMs: TIMEOUT_MS[kind],
    retries: 0,
    rise: check.FailureThreshold,
    fall: check.FailureThreshold,
  };
  if (kind === "tcp") return { name: `tcp-${port}`, probe: { kind, port, ...pace } };
  const path = ResourcePath.replace(/^\/?/, "/");
  const host = name?.replace(/\.$/, "").concat(port === 80 || port === 443 ? "" : `:${port}`);
  const expect = Type.endsWith("_STR_MATCH") ? SearchString : undefined;
  const verify = kind === "https" ? false : undefined;
  const probe = { kind, port, method: "GET", path, host, expect, verify, ...pace };
  return { name: path === "/" ? kind : `${kind}${path}`, probe };
}
