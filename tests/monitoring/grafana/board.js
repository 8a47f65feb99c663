// Lays out the panels as a Grafana dashboard. TypeScript checks it against Grafana's own schema.

/** @import { Dashboard, GridPos, Panel, RowPanel } from "@grafana/schema" */
/** @import { Graph } from "./panels.js" */
import { ROWS } from "./panels.js";

export const BOARD_FILE = "deploy/grafana/tenure.json";

const GRID_WIDTH = 24;
const PANEL_HEIGHT = 8;
const datasource = { type: "prometheus", uid: "${datasource}" };

/**
 * @param {number} id
 * @param {Graph} graph
 * @param {GridPos} gridPos
 * @returns {Panel}
 */
function timeSeries(id, { title, description, unit, queries }, gridPos) {
  return {
    id,
    type: "timeseries",
    title,
    description,
    gridPos,
    datasource,
    fieldConfig: { defaults: { unit, custom: { axisSoftMin: 0 } }, overrides: [] },
    options: {
      legend: { showLegend: true, displayMode: "list", placement: "bottom", calcs: ["last"] },
      tooltip: { mode: "multi", sort: "desc" },
    },
    targets: Object.entries(queries).map(([legendFormat, expr], index) => ({
      refId: "ABCDEF"[index],
      expr,
      legendFormat,
    })),
  };
}

function layOut() {
  /** @type {(Panel | RowPanel)[]} */
  const panels = [];
  let top = 0;
  for (const [title, graphs] of Object.entries(ROWS)) {
    const gridPos = { x: 0, y: top++, w: GRID_WIDTH, h: 1 };
    panels.push({
      id: panels.length + 1,
      type: "row",
      title,
      collapsed: false,
      gridPos,
      panels: [],
    });
    const columns = graphs.length % 3 === 0 ? 3 : 2;
    const w = GRID_WIDTH / columns;
    for (const [index, graph] of graphs.entries()) {
      const [x, y] = [(index % columns) * w, top + Math.floor(index / columns) * PANEL_HEIGHT];
      panels.push(timeSeries(panels.length + 1, graph, { x, y, w, h: PANEL_HEIGHT }));
    }
    top += Math.ceil(graphs.length / columns) * PANEL_HEIGHT;
  }
  return panels;
}

/** @type {Dashboard} */
export const BOARD = {
  uid: "tenure",
  title: "Tenure",
  description: "One Tenure cluster. See docs/reference/monitoring.md.",
  tags: ["tenure"],
  schemaVersion: 39,
  editable: true,
  graphTooltip: 1,
  refresh: "30s",
  time: { from: "now-1h", to: "now" },
  templating: {
    list: [
      {
        type: "datasource",
        name: "datasource",
        label: "Data source",
        query: "prometheus",
        refresh: 1,
      },
      {
        type: "query",
        name: "job",
        label: "Cluster",
        datasource,
        query: "label_values(tenure_build_info, job)",
        refresh: 2,
      },
    ],
  },
  panels: layOut(),
};
