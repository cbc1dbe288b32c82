import { SimulatedWorld } from "./simulated-network.testkit.ts";
import { transportAcceptance } from "../../io/transport/transport.testkit.ts";

transportAcceptance("simulated", () => Promise.resolve(new SimulatedWorld()));
