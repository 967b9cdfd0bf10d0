module vivarium/benchmarks/crowd

go 1.27
