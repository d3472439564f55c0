from benchmarks.scale.measure import main

main()
