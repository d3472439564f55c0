from benchmarks.memory.cases import main

main()
