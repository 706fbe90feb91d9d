"""`python -m clusterd`: start the daemon."""

from clusterd.host.interpreter import forget_working_directory

if __name__ == "__main__":
    forget_working_directory()

    from clusterd.daemon.main import main

    main()
