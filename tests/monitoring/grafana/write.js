import { writeFileSync } from "node:fs";
import { BOARD, BOARD_FILE } from "./board.js";

writeFileSync(BOARD_FILE, `${JSON.stringify(BOARD, null, 2)}\n`);
