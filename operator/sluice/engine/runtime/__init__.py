"""The parts that all reconcilers share, such as the object index, the work queue, connections and conditions."""
