// SPDX-License-Identifier: Apache-2.0
/**
 * The interactive world map of the overview. It draws the countries, the POPs, and "ways": lines
 * from each client region to the POPs that serve it. The tables below the map hold the same
 * information. A "mark" is the symbol of one POP, or of several that are close together (its
 * `spots`). Positions are in units of the projected map, which the camera turns into pixels; its
 * `scale` is pixels per unit. A `Clients` is one client region, and has a `tone` if failure or load
 * has moved it from its usual POP.
 */
import { useMemo, useRef, useState } from "preact/hooks";
import {
  type Camera,
  clampCamera,
  fitCamera,
  type Size,
  toPixels,
  toUnits,
  zoomCamera,
} from "./camera.ts";
import { type Clients, countryOf, hasLeft, shadeCountries } from "./clients.ts";
import { findPointerPixel, type Move, useGestures, useSize } from "./gestures.ts";
import { distance } from "./labels.ts";
import { outlines } from "./land.ts";
import { layOutPopMarks, Marks, type PopMark, popIdOfMark } from "./marks.tsx";
import type { Pop } from "./pop-state.ts";
import { MAP_WIDTH, type Point, project } from "./projection.ts";
import { ClientsTip, PopsTip, Tip } from "./tip.tsx";
import { buildWays, bundleWays, WAYS_MAX, type Way } from "./ways.ts";

interface MapProps {
  /** The POPs that have coordinates. */
  readonly pops: readonly Pop[];
  readonly clients: readonly Clients[];
  /** The id of the selected POP, or "". */
  readonly chosen: string;
  readonly onChoose: (pop: string) => void;
}

/**
 * The mark (by the id of its first POP) or region that is under the pointer or has the focus. It
 * gets a tooltip.
 */
type Pointed = { readonly mark: string } | { readonly region: string; readonly at: Point } | null;

export function WorldMap(props: MapProps) {
  const frame = useRef<HTMLDivElement>(null);
  const size = useSize(frame);
  return (
    <div class="map" ref={frame}>
      {size === null ? <p class="empty loading">Loading…</p> : <Picture {...props} size={size} />}
    </div>
  );
}

const projectPop = ({ latitude, longitude }: Pop): Point => project(latitude, longitude);

function Picture({ pops, clients, chosen, onChoose, size }: MapProps & { size: Size }) {
  // Null until the user pans or zooms; until then the map is fitted to the POPs.
  const [userCamera, setUserCamera] = useState<Camera | null>(null);
  const [pointed, setPointed] = useState<Pointed>(null);
  const places = useMemo(() => new Map(pops.map((pop) => [pop.pop, projectPop(pop)])), [pops]);
  const fitted = useMemo(() => fitCamera([...places.values()], size), [places, size]);
  const camera = useMemo(
    () => (userCamera ? clampCamera(userCamera, size) : fitted),
    [userCamera, fitted],
  );
  const marks = useMemo(() => layOutPopMarks(pops, chosen, camera, size), [pops, chosen, camera]);
  const ways = useMemo(() => buildWays(clients, places), [clients, places]);

  // Pans or zooms. A region's tooltip closes, because it is tied to a pixel; that of a mark follows
  // the mark.
  const move: Move = (change) => {
    setPointed((old) => (old !== null && "mark" in old ? old : null));
    setUserCamera((old) => change(old ? clampCamera(old, size) : fitted));
  };
  // The callback runs when the pointer hovers.
  const gestures = useGestures(size, move, (event) =>
    setPointed(findPointedAt(event, clients, camera, size)),
  );
  // A click selects a single POP, or zooms in on a group. The last argument of `fitCamera` is the
  // least extent to show, here a twelfth of the present height. It limits the zoom of one click.
  const press = (mark: PopMark): void => {
    const members = mark.spots.map(({ pop }) => projectPop(pop));
    if (members.length === 1) onChoose(popIdOfMark(mark) === chosen ? "" : popIdOfMark(mark));
    else move(({ scale }) => fitCamera(members, size, size.height / scale / 12));
  };

  // What is pointed at. At most one of `mark` and `region` is found.
  const mark =
    pointed &&
    "mark" in pointed &&
    marks.find((candidate) => popIdOfMark(candidate) === pointed.mark);
  const region =
    pointed &&
    "region" in pointed &&
    clients.find((candidate) => candidate.region === pointed.region);
  const highlightedPop = mark && mark.spots.length === 1 ? popIdOfMark(mark) : chosen;
  const origin = toPixels(camera, size, { x: 0, y: 0 });

  return (
    <>
      <svg
        {...gestures}
        class={camera.scale > fitted.scale ? "map-picture map-zoomed" : "map-picture"}
        role="application"
        aria-label="Map of POPs. Arrow keys move it, plus and minus zoom."
        tabindex={0}
        onPointerLeave={({ pointerType }) => pointerType !== "touch" && setPointed(null)}
        onKeyUp={({ key }) => key === "Escape" && (pointed ? setPointed(null) : onChoose(""))}
      >
        <g transform={`translate(${origin.x} ${origin.y}) scale(${camera.scale})`}>
          <Land clients={clients} pop={highlightedPop} />
          <Ways ways={ways} pop={highlightedPop} camera={camera} size={size} />
          {region && <Lines ways={ways.filter((way) => way.clients === region)} isLit />}
        </g>
        <Marks
          marks={marks}
          chosen={chosen}
          onPress={press}
          onFocus={(key) => setPointed(key === null ? null : { mark: key })}
        />
      </svg>
      <Buttons size={size} move={move} onFit={() => setUserCamera(null)} />
      {mark && (
        <Tip at={mark} size={size}>
          <PopsTip pops={mark.spots.map(({ pop }) => pop)} clients={clients} />
        </Tip>
      )}
      {region && (
        <Tip at={pointed.at} size={size}>
          <ClientsTip clients={region} />
        </Tip>
      )}
    </>
  );
}

/** Within this many pixels of the start of its line, a region counts as pointed at. */
const NEAR_PIXELS = 7;

/**
 * Returns the mark under the pointer, or else the nearest region that is very near or in the
 * country under the pointer.
 */
function findPointedAt(event: PointerEvent, all: readonly Clients[], camera: Camera, size: Size) {
  const target = (event.target as Element).closest<SVGElement>("[data-mark], [data-country]");
  const { mark, country } = target?.dataset ?? {};
  // A touch selects the POP, and the panel then shows what the tooltip would.
  if (mark !== undefined) return event.pointerType === "touch" ? null : { mark };

  const at = findPointerPixel(event);
  const point = toUnits(camera, size, at);
  let [region, nearestPixels] = ["", Infinity];
  for (const clients of all) {
    // Skips regions without coordinates, and those that are not below a continent, such as `EU` or
    // `default`.
    if (clients.latitude === null || clients.longitude === null || !clients.region.includes("/"))
      continue;
    const pixels = distance(project(clients.latitude, clients.longitude), point) * camera.scale;
    // The nearest region wins, among those that are very near or in the country under the pointer.
    if (
      pixels < nearestPixels &&
      (pixels < NEAR_PIXELS || (country && countryOf(clients.region) === country))
    ) {
      [region, nearestPixels] = [clients.region, pixels];
    }
  }

  return region === "" ? null : { region, at };
}

function Land({ clients, pop }: { clients: readonly Clients[]; pop: string }) {
  return useMemo(() => {
    const shades = shadeCountries(clients, pop);
    return (
      <g class="map-land">
        {Object.entries(outlines).map(
          ([code, d]) =>
            d && <path key={code} d={d} data-country={code} data-shade={shades.get(code)} />,
        )}
      </g>
    );
  }, [clients, pop]);
}

/**
 * When zoomed in, only visible and moved regions get lines, because lines from everywhere would
 * hide the map.
 */
function Ways(props: { ways: readonly Way[]; pop: string; camera: Camera; size: Size }) {
  const { ways, pop, camera, size } = props;
  // More than half of the world's width is visible.
  const isWide = size.width / camera.scale > MAP_WIDTH / 2;
  // In a wide view the lines do not depend on the camera, so `isWide || camera` spares recomputing
  // them while the user pans.
  return useMemo(() => {
    const isInside = ({ x, y }: Point) => x > 0 && y > 0 && x < size.width && y < size.height;
    // With a highlighted POP, only its own lines and those of the regions that have left it are
    // shown.
    const isShown = (way: Way): boolean =>
      pop === ""
        ? isWide || way.clients.tone !== "" || isInside(toPixels(camera, size, way.from))
        : way.pop === pop || hasLeft(way.clients, pop);
    const shown = ways.filter(isShown);
    // If there are too many lines, all without traffic are left out: drawing only some would
    // suggest that there are no others.
    const matters = ({ width, clients }: Way) => width > 0 || clients.tone !== "";
    return <Lines ways={shown.length > WAYS_MAX ? shown.filter(matters) : shown} />;
  }, [ways, pop, isWide || camera]);
}

/**
 * Draws ways, bundled by tone and width. Width 0 means no traffic. `starts` draws the dot at each
 * region, and `isLit` highlights the lines.
 */
function Lines({ ways, isLit = false }: { ways: readonly Way[]; isLit?: boolean }) {
  return (
    <g class={isLit ? "map-ways map-lit" : "map-ways"}>
      {bundleWays(ways).map(({ tone, width, path, starts }) => (
        <g key={`${tone} ${width}`} class={`map-way-${tone || "usual"} ${width ? "" : "map-idle"}`}>
          <path d={path} stroke-width={Math.max(width, isLit ? 2 : 0.7)} />
          <path d={starts} stroke-width={width + 2.5} />
        </g>
      ))}
    </g>
  );
}

function Buttons({ size, move, onFit }: { size: Size; move: Move; onFit: () => void }) {
  const buttons = [
    ["Zoom in", "M8 3v10M3 8h10", () => move((camera) => zoomCamera(camera, size, 2))],
    ["Zoom out", "M3 8h10", () => move((camera) => zoomCamera(camera, size, 0.5))],
    ["Fit to the POPs", "M2.5 6V2.5H6M10 2.5h3.5V6M13.5 10v3.5H10M6 13.5H2.5V10", onFit],
    [
      "Whole world",
      "M8 2a6 6 0 1 0 .01 0ZM2 8h12M8 2c-3 3-3 9 0 12M8 2c3 3 3 9 0 12",
      () => move(() => fitCamera([], size)),
    ],
  ] as const;

  return (
    <div class="map-buttons">
      {buttons.map(([title, icon, press]) => (
        <button key={title} type="button" title={title} aria-label={title} onClick={press}>
          <svg viewBox="0 0 16 16" aria-hidden="true">
            <path d={icon} />
          </svg>
        </button>
      ))}
    </div>
  );
}
