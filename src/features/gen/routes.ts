// Generated from src/features/index.ts by `npm run gen`. Do not edit.
import { routes as status_routes } from "../status/routes.ts";
import { routes as overload_routes } from "../overload/routes.ts";
import { routes as drain_routes } from "../drain/routes.ts";
import { routes as acme_routes } from "../acme/routes.ts";
import { routes as anycast_routes } from "../anycast/routes.ts";
import { routes as probes_routes } from "../probes/routes.ts";
import { routes as verdicts_routes } from "../verdicts/routes.ts";
import { routes as latency_routes } from "../latency/routes.ts";
import { routes as measuring_routes } from "../measuring/routes.ts";
import { routes as resources_routes } from "../resources/routes.ts";
import { routes as cluster_routes } from "../cluster/routes.ts";
import { routes as databases_routes } from "../databases/routes.ts";
import { routes as discovery_routes } from "../discovery/routes.ts";
import { routes as alias_routes } from "../alias/routes.ts";
import { routes as zones_routes } from "../zones/routes.ts";
import { routes as undo_routes } from "../undo/routes.ts";
import { routes as tokens_routes } from "../tokens/routes.ts";
import { routes as sessions_routes } from "../sessions/routes.ts";
import { routes as dnssec_routes } from "../dnssec/routes.ts";
import { routes as explain_routes } from "../explain/routes.ts";
import { routes as redirect_routes } from "../redirect/routes.ts";
import { routes as overview_routes } from "../overview/routes.ts";
import { routes as steering_routes } from "../steering/routes.ts";
import { routes as troubles_routes } from "../troubles/routes.ts";
import { routes as upgrade_routes } from "../upgrade/routes.ts";
import { routes as export_routes } from "../export/routes.ts";

export const routes = [
  status_routes,
  overload_routes,
  drain_routes,
  acme_routes,
  anycast_routes,
  probes_routes,
  verdicts_routes,
  latency_routes,
  measuring_routes,
  resources_routes,
  cluster_routes,
  databases_routes,
  discovery_routes,
  alias_routes,
  zones_routes,
  undo_routes,
  tokens_routes,
  sessions_routes,
  dnssec_routes,
  explain_routes,
  redirect_routes,
  overview_routes,
  steering_routes,
  troubles_routes,
  upgrade_routes,
  export_routes,
] as const;
