import { SimulatedWorld } from "./simulated-network.testkit.ts";
import { transportAcceptance } from "../../io/transport/transport.testkit.ts";

transportAcceptance("simulated", () => Promise.resolve(new SimulatedWorld()));
transportAcceptance("over simulated sockets", () => Promise.resolve(new SimulatedWorld({ realLink: true })));
