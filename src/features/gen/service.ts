// Generated from src/features/index.ts by `npm run gen`. Do not edit.
import { service as webhooks_service } from "../webhooks/service.ts";
import { service as opentelemetry_service } from "../opentelemetry/service.ts";
import { service as status_service } from "../status/service.ts";
import { service as memory_service } from "../memory/service.ts";
import { service as overload_service } from "../overload/service.ts";
import { service as impact_service } from "../impact/service.ts";
import { service as drain_service } from "../drain/service.ts";
import { service as acme_service } from "../acme/service.ts";
import { service as anycast_service } from "../anycast/service.ts";
import { service as probes_service } from "../probes/service.ts";
import { service as verdicts_service } from "../verdicts/service.ts";
import { service as strategies_service } from "../strategies/service.ts";
import { service as latency_service } from "../latency/service.ts";
import { service as measuring_service } from "../measuring/service.ts";
import { service as resources_service } from "../resources/service.ts";
import { service as cluster_service } from "../cluster/service.ts";
import { service as databases_service } from "../databases/service.ts";
import { service as discovery_service } from "../discovery/service.ts";
import { service as alias_service } from "../alias/service.ts";
import { service as zones_service } from "../zones/service.ts";
import { service as undo_service } from "../undo/service.ts";
import { service as tokens_service } from "../tokens/service.ts";
import { service as sessions_service } from "../sessions/service.ts";
import { service as dnssec_service } from "../dnssec/service.ts";
import { service as takeover_service } from "../takeover/service.ts";
import { service as catalogs_service } from "../catalogs/service.ts";
import { service as powerdns_service } from "../powerdns/service.ts";
import { service as resolve_service } from "../resolve/service.ts";
import { service as shares_service } from "../shares/service.ts";
import { service as explain_service } from "../explain/service.ts";
import { service as redirect_service } from "../redirect/service.ts";
import { service as overview_service } from "../overview/service.ts";
import { service as steering_service } from "../steering/service.ts";
import { service as troubles_service } from "../troubles/service.ts";
import { service as upgrade_service } from "../upgrade/service.ts";
import { service as export_service } from "../export/service.ts";

export const services = [
  webhooks_service,
  opentelemetry_service,
  status_service,
  memory_service,
  overload_service,
  impact_service,
  drain_service,
  acme_service,
  anycast_service,
  probes_service,
  verdicts_service,
  strategies_service,
  latency_service,
  measuring_service,
  resources_service,
  cluster_service,
  databases_service,
  discovery_service,
  alias_service,
  zones_service,
  undo_service,
  tokens_service,
  sessions_service,
  dnssec_service,
  takeover_service,
  catalogs_service,
  powerdns_service,
  resolve_service,
  shares_service,
  explain_service,
  redirect_service,
  overview_service,
  steering_service,
  troubles_service,
  upgrade_service,
  export_service,
] as const;
